package addons

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
)

// The ConfigMap that holds the inventory.
const (
	Namespace = "kube-system"
	Inventory = "rekindle-addons"
)

// The keys of the ConfigMap.
const (
	objectsKey    = "objects"
	heldKey       = "held"
	releasesKey   = "releases"
	jobsKey       = "jobs"
	digestsKey    = "digests"
	upgradingKey  = "upgrading"
	builtinPrefix = "builtin."
)

// builtinApplied marks a built-in add-on that the agent applied. Any other inventory value describes the installation that was there first.
const builtinApplied = "applied"

// errOvertaken ends a round: another master has written the inventory.
var errOvertaken = errors.New("another master applies add-ons now")

// entry is an object that was applied, or was about to be.
type entry struct {
	kind            schema.GroupVersionKind
	namespace, name string
	file            string
}

// identity identifies an object. It omits the version, because one object is served in several versions.
type identity struct{ group, kind, namespace, name string }

func (e entry) identity() identity {
	return identity{e.kind.Group, e.kind.Kind, e.namespace, e.name}
}

func (e entry) String() string { return objects.Name(e.kind.Kind, e.namespace, e.name) }

// line returns the human-readable form stored in the ConfigMap: "apps/v1 Deployment kube-system/coredns addons/dns.yaml".
func (e entry) line() string {
	return fmt.Sprintf("%s %s %s/%s %s", e.kind.GroupVersion(), e.kind.Kind, e.namespace, e.name, e.file)
}

func parseEntry(line string) (e entry, ok bool) {
	parts := strings.SplitN(line, " ", 4)
	if len(parts) != 4 {
		return e, false
	}
	version, err := schema.ParseGroupVersion(parts[0])
	namespace, name, named := strings.Cut(parts[2], "/")
	return entry{version.WithKind(parts[1]), namespace, name, parts[3]}, err == nil && named && name != ""
}

// inventory lists the objects that the agent has applied.
type inventory struct {
	client          *kube.Client
	entries         map[identity]entry
	releases        map[string]progress // by file
	jobs            map[identity]string // the digest with which each Job was last applied
	digests         map[string]string   // of the objects that have passed their review, by key
	upgrading       map[string]bool     // the add-ons that have changed since the old objects were last deleted
	builtin         map[string]string   // by add-on
	held            *string             // see hold; nil: not decided
	resourceVersion string              // empty until the ConfigMap exists
	saved           map[string]string   // the data last read or written
}

// loadInventory reads the inventory. A missing one is empty: applied objects are tracked again as long as a file still defines them.
func loadInventory(ctx context.Context, client *kube.Client) (*inventory, error) {
	i := &inventory{client: client, entries: map[identity]entry{}, releases: map[string]progress{}, builtin: map[string]string{},
		jobs: map[identity]string{}, digests: map[string]string{}, upgrading: map[string]bool{}}
	configMap, err := kube.Get[corev1.ConfigMap](ctx, client, kube.ConfigMaps, Namespace, Inventory)
	if apierrors.IsNotFound(err) {
		return i, nil
	}
	if err != nil {
		return nil, fmt.Errorf("inventory of add-ons: %w", err)
	}
	i.resourceVersion, i.saved = configMap.ResourceVersion, configMap.Data
	for line := range strings.Lines(configMap.Data[objectsKey]) {
		if e, ok := parseEntry(strings.TrimSpace(line)); ok {
			i.entries[e.identity()] = e
		}
	}
	for line := range strings.Lines(configMap.Data[releasesKey]) {
		if file, p, ok := parseProgress(strings.TrimSpace(line)); ok {
			i.releases[file] = p
		}
	}
	for line := range strings.Lines(configMap.Data[jobsKey]) {
		digest, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if e, ok := parseEntry(rest); ok {
			i.jobs[e.identity()] = digest
		}
	}
	for line := range strings.Lines(configMap.Data[digestsKey]) {
		key, digest, _ := strings.Cut(strings.TrimSpace(line), " ")
		i.digests[key] = digest
	}
	for line := range strings.Lines(configMap.Data[upgradingKey]) {
		i.upgrading[strings.TrimSpace(line)] = true
	}
	if held, ok := configMap.Data[heldKey]; ok {
		i.held = &held
	}
	for key, value := range configMap.Data {
		if addon, ok := strings.CutPrefix(key, builtinPrefix); ok {
			i.builtin[addon] = value
		}
	}
	return i, nil
}

// find returns the entry of an object whose kind is not resolved yet, so that its namespace may still change.
func (i *inventory) find(o *object) (entry, bool) {
	id := o.entry().identity()
	for _, id.namespace = range []string{cmp.Or(o.GetNamespace(), "default"), ""} {
		if e, ok := i.entries[id]; ok {
			return e, true
		}
	}
	return entry{}, false
}

// sorted returns the entries in an order that is the same in every round.
func (i *inventory) sorted() []entry {
	return slices.SortedFunc(maps.Values(i.entries), func(a, b entry) int {
		return cmp.Compare(a.line(), b.line())
	})
}

func (i *inventory) data() map[string]string {
	var lines, jobs []string
	for id, e := range i.entries {
		if i.jobs[id] != "" {
			jobs = append(jobs, i.jobs[id]+" "+e.line()+"\n")
		}
		lines = append(lines, e.line()+"\n")
	}
	slices.Sort(lines)
	data := map[string]string{objectsKey: strings.Join(lines, "")}
	for _, file := range slices.Sorted(maps.Keys(i.releases)) {
		data[releasesKey] += i.releases[file].line(file) + "\n"
	}
	if len(jobs) > 0 {
		slices.Sort(jobs)
		data[jobsKey] = strings.Join(jobs, "")
	}
	for _, key := range slices.Sorted(maps.Keys(i.digests)) {
		data[digestsKey] += key + " " + i.digests[key] + "\n"
	}
	for _, addon := range slices.Sorted(maps.Keys(i.upgrading)) {
		data[upgradingKey] += addon + "\n"
	}
	if i.held != nil {
		data[heldKey] = *i.held
	}
	for addon, value := range i.builtin {
		data[builtinPrefix+addon] = value
	}
	return data
}

// saveEntries is save, but does without the digests if a webhook or a policy is in the way: the objects
// that follow may repair it. Without their digests they are only reviewed again.
func (i *inventory) saveEntries(ctx context.Context) error {
	err := i.save(ctx)
	if err != nil && mayBeByAdmission(err) && i.data()[objectsKey] == i.saved[objectsKey] {
		return nil
	}
	return err
}

// save writes the inventory if it changed. The write is conditional, which stops a master that has unknowingly lost its lease.
func (i *inventory) save(ctx context.Context) error {
	data := i.data()
	if i.resourceVersion != "" && maps.Equal(data, i.saved) {
		return nil
	}
	written, err := kube.Write(ctx, i.client, kube.ConfigMaps, &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: Inventory, ResourceVersion: i.resourceVersion},
		Data:       data,
	})
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || i.resourceVersion != "" && apierrors.IsNotFound(err) {
		return errOvertaken
	}
	if err != nil {
		return fmt.Errorf("inventory of add-ons: %w", err)
	}
	i.resourceVersion, i.saved = written.ResourceVersion, data
	return nil
}
