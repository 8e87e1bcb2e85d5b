// Package served knows the built-in kinds that each supported Kubernetes minor serves, and its feature gates.
package served

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
)

// kindsText has a line for each GROUP/VERSION/Kind, with the minors that can serve it. kinds.sh prints it.
//
//go:embed kinds.txt
var kindsText string

var byMinor = sync.OnceValue(func() map[string][]schema.GroupVersionKind {
	all := map[string][]schema.GroupVersionKind{}
	for line := range strings.Lines(kindsText) {
		fields := strings.Fields(line)
		slash := strings.LastIndex(fields[0], "/")
		for _, minor := range fields[1:] {
			all[minor] = append(all[minor], schema.FromAPIVersionAndKind(fields[0][:slash], fields[0][slash+1:]))
		}
	}
	return all
})

// removedGroups no longer have any kind.
var removedGroups = []string{"extensions", "settings.k8s.io", "auditregistration.k8s.io"}

// API is what one cluster's API servers serve.
type API struct {
	minor    uint
	kinds    []schema.GroupVersionKind
	switches map[string]bool // of --runtime-config
}

// By returns the API of a Kubernetes version, or of the oldest supported one for "". runtimeConfig is the API server's flag.
func By(kubernetes, runtimeConfig string) API {
	a := API{minor: config.OldestMinor, switches: map[string]bool{}}
	if v, err := version.ParseGeneric(kubernetes); err == nil {
		a.minor = min(max(v.Minor(), config.OldestMinor), config.NewestMinor)
	}
	a.kinds = byMinor()[strconv.Itoa(int(a.minor))]

	for item := range strings.SplitSeq(runtimeConfig, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(item), "=")
		a.switches[name] = value != "false"
	}
	return a
}

// enabled reports whether a version is switched on. By default only stable ones are.
func (a API) enabled(k schema.GroupVersionKind) bool {
	stage := cmp.Or(strings.Trim(k.Version, "v0123456789"), "ga")
	for _, name := range []string{k.GroupVersion().String(), "api/" + stage, "api/all"} {
		if on, set := a.switches[name]; set {
			return on
		}
	}
	return stage == "ga"
}

// Lacks returns the kinds that a later version may serve, and that this API serves in no version. A kind also needs the feature gate
// of its name, if there is one.
func (a API) Lacks(later API, gates Gates) (lacking []schema.GroupKind) {
	for _, k := range later.kinds {
		serves := func(own schema.GroupVersionKind) bool {
			return own.GroupKind() == k.GroupKind() && (a.enabled(own) || a.enablesResource(own)) && !gates.Off(k.Kind)
		}
		if !slices.ContainsFunc(a.kinds, serves) && !slices.Contains(lacking, k.GroupKind()) {
			lacking = append(lacking, k.GroupKind())
		}
	}
	return lacking
}

// enablesResource reports whether a switch turns on the single resource of a kind.
func (a API) enablesResource(k schema.GroupVersionKind) bool {
	resource, _ := meta.UnsafeGuessKindToResource(k) // the guess is right for all built-in kinds that can be switched
	return a.switches[k.GroupVersion().String()+"/"+resource.Resource]
}

// AlphaSwitches returns the names in --runtime-config that turn an alpha API on.
func (a API) AlphaSwitches() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(a.switches)) {
		if a.switches[name] && (strings.Contains(name, "alpha") || name == "api/all") {
			names = append(names, name)
		}
	}
	return names
}

// Capabilities returns each GROUP/VERSION and GROUP/VERSION/Kind, as `helm install` tells them to a chart.
func (a API) Capabilities() (all []string) {
	for _, k := range a.kinds {
		if a.enabled(k) {
			all = append(all, k.GroupVersion().String(), k.GroupVersion().String()+"/"+k.Kind)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Refuses explains why the API servers would refuse a kind. It returns "" for a served one, and for any group that is not built in.
func (a API) Refuses(k schema.GroupVersionKind) (why, remedy string) {
	known := slices.Contains(a.kinds, k)
	builtIn := slices.Contains(removedGroups, k.Group) ||
		slices.ContainsFunc(a.kinds, func(other schema.GroupVersionKind) bool { return other.Group == k.Group })
	if k.Kind == "" || !builtIn || known && a.enabled(k) {
		return "", ""
	}

	why = fmt.Sprintf("Kubernetes 1.%d does not serve %s of %s", a.minor, k.Kind, k.GroupVersion())
	for _, other := range slices.Backward(a.kinds) {
		if other.Kind == k.Kind && a.enabled(other) {
			return why, "convert it to " + other.GroupVersion().String()
		}
	}
	if known {
		return why, "enable that version in kubernetes.apiServer.extraArgs.runtime-config"
	}
	return why, "correct the kind, or remove the object"
}

// versionsText has a line for each GROUP/VERSION, with the minors that know it. They may no longer serve it. versions.sh prints it.
//
//go:embed versions.txt
var versionsText string

// UnknownSwitches returns the names in --runtime-config for which the API server exits.
func (a API) UnknownSwitches() (names []string) {
	known := []string{"", "v1", "/v1", "api/v1", "api/all", "api/ga", "api/beta", "api/alpha", "api/legacy"}
	for line := range strings.Lines(versionsText) {
		if fields := strings.Fields(line); slices.Contains(fields[1:], strconv.Itoa(int(a.minor))) {
			known = append(known, fields[0])
		}
	}

	for _, name := range slices.Sorted(maps.Keys(a.switches)) {
		parts := strings.SplitN(name, "/", 3) // the third is a resource
		if !slices.Contains(known, strings.Join(parts[:min(2, len(parts))], "/")) && parts[0] != "v1" {
			names = append(names, name)
		}
	}
	return names
}
