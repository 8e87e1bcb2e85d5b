package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/plan"
	"rekindle/operator/directory"
	"rekindle/operator/directory/imageref"
	"rekindle/operator/directory/offline"
)

// requirements collects the files and images that a cluster's nodes of one architecture need.
type requirements struct {
	*Mirror
	arch     string
	settings config.Images
	content  directory.Content    // the directory, as if it had all programs
	objects  map[string][]program // candidate sources by store path, preferred version first
	images   map[string]*usage    // by name
	pods     []string             // roles whose nodes run pods
}

// requiredItems lists the items that the roles need, for each architecture. Programs that the operator added are left alone.
func (m *Mirror) requiredItems(before *Lock) (all []*item, err error) {
	nodes := m.Config.Kubernetes.OnNodes().Version // the programs that all roles share go by the older version
	versions, err := m.versions(nodes, m.Config.Etcd.Version, before)
	if err != nil {
		return nil, err
	}
	if nodes != m.Config.Kubernetes.Version {
		versions["kubernetes"] = append(versions["kubernetes"], m.Config.Kubernetes.Version)
	}

	for _, arch := range m.Arches {
		r := requirements{Mirror: m, arch: arch, settings: m.Config.Images, content: m.Content, objects: map[string][]program{}, images: map[string]*usage{}}
		r.content.Digests, r.content.Facts = maps.Clone(m.Content.Digests), m.node()
		for _, p := range catalog {
			for _, version := range versions[p.name] {
				at := p.at(version, arch)
				if !m.Content.Has(at.object) || before.has(at.object) {
					r.objects[at.object], r.content.Digests[at.object] = append(r.objects[at.object], at), ""
				}
			}
		}

		found, err := r.items()
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// node returns the facts that templates are rendered with.
func (m *Mirror) node() *facts.Facts {
	node := offline.Example()
	node.Instance.Region, node.Instance.AccountID = unknownRegion, cmp.Or(m.lock.Account, unknownAccount)
	if region := cmp.Or(m.lock.Region, m.Config.AWS.Region); region != "" {
		node = offline.InRegion(node, region)
	}
	return &node
}

func (r *requirements) items() (all []*item, err error) {
	kinds, err := r.content.Kinds([]string{r.arch})
	if err != nil {
		return nil, err
	}
	if len(r.Roles) > 0 {
		kinds = slices.DeleteFunc(kinds, func(k directory.Kind) bool { return k.Pool == "" || !slices.Contains(r.Roles, k.Role) })
		for _, role := range r.Roles {
			kinds = append(kinds, directory.Kind{Role: role, Arch: r.arch})
		}
	}

	needed := map[string]bool{}
	for _, k := range kinds {
		if err := r.addKind(k, needed); err != nil && k.Pool == "" { // a pool's settings need not suit every role
			return nil, fmt.Errorf("role %s: %w", k.Role, err)
		}
	}
	if len(r.pods) > 0 {
		if err := r.addAddons(); err != nil {
			return nil, err
		}
	}

	if !r.NoImages {
		if all, err = r.imageItems(); err != nil {
			return nil, err
		}
	}
	for object, from := range r.objects {
		if needed[object] {
			all = append(all, &item{Item: Item{Path: object}, programs: from})
		}
	}
	slices.SortFunc(all, func(a, b *item) int { return strings.Compare(a.Path, b.Path) })
	return all, nil
}

// addKind adds the files and images that one kind of node needs.
func (r *requirements) addKind(k directory.Kind, needed map[string]bool) error {
	in, err := r.content.Input(k)
	if err != nil {
		return err
	}
	node, err := plan.Make(in)
	if err != nil {
		return err
	}
	for _, asset := range node.Assets {
		needed[asset.Object] = true
	}

	refs, err := imageref.OfPlan(node, in.Config.Containerd.SandboxImage)
	if len(refs) > 0 && !slices.Contains(r.pods, k.Role) {
		r.pods = append(r.pods, k.Role)
	}
	r.addImages(k.Role, refs)
	return err
}
