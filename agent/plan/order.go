package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"
)

// orderUnits moves each unit in front of those that must start after it, by the Before= and After= in the plan's files. The apply starts
// one unit at a time, so systemd cannot order them. Everything else keeps its place.
func (m *maker) orderUnits() {
	earlier := map[string][]string{}
	for _, u := range m.plan.Units {
		earlier[u.Name] = append(earlier[u.Name], m.plan.Directive(u.Name, "After")...)
		for _, later := range m.plan.Directive(u.Name, "Before") {
			earlier[later] = append(earlier[later], u.Name)
		}
	}

	var ordered []Unit
	var visiting []string
	placed := make([]bool, len(m.plan.Units))
	var place func(at int)
	place = func(at int) {
		name := m.plan.Units[at].Name
		if first := slices.Index(visiting, name); first >= 0 && !placed[at] {
			m.warn("units: %s wait for each other, so one starts too early: remove a Before= or an After=", strings.Join(visiting[first:], ", "))
			return
		}
		if placed[at] {
			return
		}

		visiting = append(visiting, name)
		for i, other := range m.plan.Units {
			if other.Name != name && slices.Contains(earlier[name], other.Name) {
				place(i)
			}
		}
		visiting, placed[at] = visiting[:len(visiting)-1], true
		ordered = append(ordered, m.plan.Units[at])
	}
	for at := range m.plan.Units {
		place(at)
	}
	m.plan.Units = ordered
}

// Directive returns the words of a directive in [Unit], from a unit's file and drop-ins in the plan.
func (p *Plan) Directive(name, directive string) (words []string) {
	for _, f := range p.Files {
		if f.Path != path.Join(unitsDir, name) && !isDropIn(f.Path, name) {
			continue
		}

		options, _ := unit.DeserializeOptions(strings.NewReader(f.Content)) // Check reports a mistake
		for _, o := range options {
			if o.Section == "Unit" && o.Name == directive {
				words = append(words, strings.Fields(strings.ReplaceAll(o.Value, "\\\n", " "))...)
			}
		}
	}
	return words
}

func isDropIn(file, name string) bool {
	return strings.HasPrefix(file, unitsDir+"/"+name+".d/") && path.Ext(file) == ".conf"
}
