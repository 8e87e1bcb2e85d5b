// Package imageref finds the container images that Kubernetes objects and plans use, and names their archives. It does no I/O.
package imageref

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"

	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/images"
	"rekindle/agent/images/catalog"
	"rekindle/agent/plan"
	"rekindle/internal/human"
)

// Certainty says how sure it is that a name is an image that nodes run.
type Certainty int

// The certainties, from least to most.
const (
	Text      Certainty = iota // a flag, a variable or a ConfigMap has something that looks like one
	Field                      // a custom resource has it in a field named image
	Container                  // a pod runs it
)

// Ref is one use of an image.
type Ref struct {
	Name      string // with its registry and tag
	At        string // file and line
	Certainty Certainty
	Arch      string // the only architecture that its pod selects, or ""
	Pulled    bool   // the kubelet asks the registry at every start, even if the node has the image
	AnyRole   bool   // it is an add-on's, so any node may run it
	Boots     bool   // a node may need it to become ready: it is in the plan, or its pod is in the host's network
}

// In returns the images of an add-on's objects, except those of Windows pods and of hooks that never run.
func In(all []objects.Object) (refs []Ref) {
	for _, o := range all {
		if o.GetKind() != "CustomResourceDefinition" && !o.Hook().NeverRuns() {
			refs = append(refs, find(o.Object, Ref{At: o.At(), AnyRole: true})...)
		}
	}
	return refs
}

// OfPlan returns the images of a plan's static pods and built-in add-ons, and the sandbox image. A node without a kubelet has none.
func OfPlan(p *plan.Plan, sandbox string) (refs []Ref, err error) {
	if !slices.ContainsFunc(p.Units, func(u plan.Unit) bool { return u.Name == "kubelet.service" }) {
		return nil, nil
	}

	refs = []Ref{{Name: images.FullName(sandbox), At: "containerd.sandboxImage", Certainty: Container, Boots: true}}
	for _, f := range p.Files {
		builtin := strings.HasPrefix(f.Path, addons.Builtin+"/")
		if !builtin && path.Dir(f.Path) != "/etc/kubernetes/manifests" {
			continue
		}
		found, err := inFile(f.Path, f.Content)
		if err != nil {
			return nil, err
		}
		for _, ref := range found {
			ref.AnyRole, ref.Boots = builtin, true
			refs = append(refs, ref)
		}
	}
	return refs, nil
}

// searched has the results of inFile. The plans of all pools have the same static pods.
var searched sync.Map

func inFile(name, text string) ([]Ref, error) {
	key := [2]string{name, text}
	stored, _ := searched.Load(key)
	if refs, known := stored.([]Ref); known {
		return refs, nil
	}

	all, err := objects.Read(name, []byte(text))
	if err != nil {
		return nil, err
	}
	refs := In(all)
	searched.Store(key, refs)
	return refs, nil
}

// Archive returns the file name of an image's archive. Two images can have the same one.
func Archive(name string) string {
	return strings.NewReplacer("/", "_", ":", "_", "@", "_").Replace(name) + ".tar"
}

// Matches reports whether a list has the image, with its tag or without one.
func Matches(list []string, name string) bool {
	return slices.ContainsFunc(list, func(item string) bool {
		full := images.FullName(item)
		return full == name || item == catalog.Repository(item) && catalog.Repository(full) == catalog.Repository(name)
	})
}

const pinned = `(?::\w[\w.-]*(?:@sha256:[0-9a-f]{64})?|@sha256:[0-9a-f]{64})`

var (
	// inText matches a name with a registry and a tag, or any name after "image:" in an embedded manifest.
	inText = regexp.MustCompile(`(?:^|[\s="'])((?:[a-z0-9-]+\.)+[a-z]{2,}(?::\d+)?/[a-z0-9._/-]+` + pinned + `)|(?m:^[ -]*image: *["']?([a-z0-9][\w./:@-]+)["']?\s*$)`)
	// onDockerHub matches ORGANISATION/NAME:TAG. The tag must look like a version, because much else has a slash and a colon.
	onDockerHub = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]*/[a-z0-9][a-z0-9._/-]*(?::(?:latest|[\w.-]*\d[\w.-]*)(?:@sha256:[0-9a-f]{64})?|@sha256:[0-9a-f]{64})$`)
	wholeName   = regexp.MustCompile(`^[a-z0-9][a-z0-9.:/_-]*` + pinned + `$`)
)

// find returns the images below a value, however deeply a pod is nested. like has the fields that they share.
func find(value any, like Ref) (refs []Ref) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			refs = append(refs, find(item, like)...)
		}
	case map[string]any:
		return findInMap(value, like)
	case string:
		if !strings.Contains(value, ":") || !strings.Contains(strings.ReplaceAll(value, "://", ""), "/") && !strings.Contains(value, "image:") {
			return nil
		}
		for _, match := range inText.FindAllStringSubmatch(value, -1) {
			refs = append(refs, like.named(match[1]+match[2], Text))
		}
		for word := range strings.FieldsFuncSeq(value, endsWord) {
			if strings.Contains(word, "/") && onDockerHub.MatchString(word) {
				refs = append(refs, like.named(word, Text))
			}
		}
	}
	return refs
}

func endsWord(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`="',`, r) }

// inParts returns the image that a mapping gives in several fields, as charts' values and the resources of operators do, or "".
func inParts(fields map[string]any) string {
	text := func(key string) string {
		switch value := fields[key].(type) {
		case string:
			return value
		case int64, float64:
			return fmt.Sprint(value)
		}
		return ""
	}

	tag := cmp.Or(text("tag"), text("version"), text("digest"))
	if tag == "" || text("repository")+text("image") == "" || wholeName.MatchString(text("image")) {
		return ""
	}
	separator := ":"
	if strings.HasPrefix(tag, "sha256:") {
		separator = "@"
	}
	name := human.Join("/", text("registry"), text("repository"), text("image")) + separator + tag
	return human.When(wholeName.MatchString(name) && !strings.Contains(name, "://"), name)
}

// Moves reports whether the image's tag is meant to name another image later.
func (r Ref) Moves() bool {
	tag := strings.TrimPrefix(r.Name, catalog.Repository(r.Name))
	isVersion := strings.ContainsFunc(tag, unicode.IsDigit)
	return !strings.Contains(tag, "@") && (r.Pulled || !isVersion)
}

func findInMap(fields map[string]any, like Ref) (refs []Ref) {
	selector, _ := fields["nodeSelector"].(map[string]any)
	if selector["kubernetes.io/os"] == "windows" {
		return nil
	}
	if arch, ok := selector["kubernetes.io/arch"].(string); ok {
		like.Arch = arch
	}
	like.Boots = like.Boots || fields["hostNetwork"] == true
	if name := inParts(fields); name != "" {
		refs = append(refs, like.named(name, Text))
	}

	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if name, ok := fields[key].(string); ok && key == "image" && wholeName.MatchString(name) {
			refs = append(refs, like.named(name, Field))
			continue
		}
		if items, ok := fields[key].([]any); ok && slices.Contains([]string{"containers", "initContainers", "volumes"}, key) {
			refs = append(refs, ofContainers(items, like)...)
		}
		refs = append(refs, find(fields[key], like)...)
	}
	return refs
}

// ofContainers returns the images of containers or of volumes.
func ofContainers(items []any, like Ref) (refs []Ref) {
	for _, item := range items {
		container, _ := item.(map[string]any)
		name, _ := container["image"].(string)
		policy, _ := container["imagePullPolicy"].(string)
		if volume, ok := container["image"].(map[string]any); ok {
			name, _ = volume["reference"].(string)
			policy, _ = volume["pullPolicy"].(string)
		}
		if name == "" {
			continue
		}

		ref := like.named(name, Container)
		ref.Pulled = policy == "Always" || policy == "" && strings.HasSuffix(ref.Name, ":latest")
		refs = append(refs, ref)
	}
	return refs
}

func (r Ref) named(name string, c Certainty) Ref {
	r.Name, r.Certainty = images.FullName(name), c
	return r
}
