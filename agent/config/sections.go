package config

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/util/validation"
)

// The keys of a layer whose entries are sections: settings for the nodes of one role, or of one pool.
const (
	rolesKey = "roles"
	poolsKey = "pools"
)

// sectionKeys are the settings that a section may have. All nodes must agree on the others, or read them before they know their role.
var sectionKeys = []string{
	"node", "kubelet", "containerd", "env", "files", "patches", "staticPods", "units", "sysctls", "modules",
	"lifecycle", "addresses", "volumes", "health", "metrics",
}

// extendedLists are the lists that a section adds to. It replaces all others of its own layer.
var extendedLists = []string{"files", "patches", "units", "modules"}

// selection names the sections that apply to a node.
type selection struct{ role, pool string }

// Sections names the roles and the pools for which some layer has a section.
type Sections struct{ Roles, Pools []string }

func (s *Sections) add(d *decoder) {
	s.Roles = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(s.Roles, maps.Keys(d.sections[rolesKey])))))
	s.Pools = slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(s.Pools, maps.Keys(d.sections[poolsKey])))))
}

// noteSections records the entries of roles or pools, and reports false for any other key.
func (d *decoder) noteSections(pair mapEntry) bool {
	kind := pair.key.Value
	if kind != rolesKey && kind != poolsKey {
		return false
	}
	if isNull(pair.value) {
		return true
	}

	entries, _ := d.entries(unalias(pair.value), destination{path: kind})
	named := map[string]*yaml.Node{}
	for _, entry := range entries {
		if len(validation.IsDNS1123Label(entry.key.Value)) > 0 {
			d.report(entry.key, kind, "not a name: "+quote(entry.key.Value), "write lower-case letters, digits and dashes")
			continue
		}
		named[entry.key.Value] = unalias(entry.value)
	}
	d.sections[kind] = named
	return true
}

// section decodes one section over the rest of its layer. A mistake in another section does not concern this node.
func (d *decoder) section(kind, name string, into destination) {
	n := d.sections[kind][name]
	if n == nil || isNull(n) {
		return
	}
	path := childPath(kind, name)
	entries, _ := d.entries(n, destination{path: path})

	allowed := &yaml.Node{Kind: yaml.MappingNode}
	for _, entry := range entries {
		if !slices.Contains(sectionKeys, entry.key.Value) {
			d.report(entry.key, childPath(path, entry.key.Value), "a section cannot set "+quote(entry.key.Value),
				"set it for the whole cluster; the keys of a section are "+strings.Join(sectionKeys, ", "))
			continue
		}
		allowed.Content = append(allowed.Content, entry.key, entry.value)
	}

	family := into.into.FieldByName("Node").FieldByName("IPFamily")
	shared := family.String()
	d.inSection = true
	d.value(allowed, into)
	d.inSection = false
	if family.String() != shared {
		d.report(n, path+".node.ipFamily", "a section cannot change the IP family", "set node.ipFamily for the whole cluster")
	}
}
