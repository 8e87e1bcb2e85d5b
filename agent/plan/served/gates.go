package served

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// gatesText has lines "NAME STAGE DEFAULT locked|free DEPENDENCIES MINOR...". gates.sh prints it.
//
//go:embed gates.txt
var gatesText string

type gate struct {
	stage      string
	on, locked bool
	needs      []string
}

var gatesByMinor = sync.OnceValue(func() map[string]map[string]gate {
	all := map[string]map[string]gate{}
	for line := range strings.Lines(gatesText) {
		f := strings.Fields(line)
		for _, minor := range f[5:] {
			if all[minor] == nil {
				all[minor] = map[string]gate{}
			}
			all[minor][f[0]] = gate{stage: f[1], on: f[2] == "true", locked: f[3] == "locked", needs: strings.FieldsFunc(f[4], isSeparator)}
		}
	}
	return all
})

func isSeparator(r rune) bool { return r == ',' || r == '-' }

// Gates are the feature gates of one component.
type Gates struct {
	minor int
	known map[string]gate
	set   map[string]bool
}

// GatesOf returns the gates of a minor version with the operator's choices. ok is false for a minor that this release does not know.
func GatesOf(minor int, set map[string]bool) (_ Gates, ok bool) {
	known, ok := gatesByMinor()[strconv.Itoa(minor)]
	return Gates{minor: minor, known: known, set: set}, ok
}

// Off reports whether the version has a gate, and it is off. A gate that is gone has stayed on.
func (g Gates) Off(name string) bool {
	about, known := g.known[name]
	if on, set := g.set[name]; set || !known {
		return known && !on
	}
	if on, set := g.set[map[string]string{"alpha": "AllAlpha", "beta": "AllBeta"}[about.stage]]; set {
		return !on
	}
	return !about.on
}

// Alpha returns the alpha gates that the operator has turned on.
func (g Gates) Alpha() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(g.set)) {
		if g.set[name] && (name == "AllAlpha" || g.known[name].stage == "alpha") {
			names = append(names, name)
		}
	}
	return names
}

// Refusal is a gate with which a component does not start.
type Refusal struct{ Gate, Why, Remedy string }

// Refused returns the choices with which the component does not start.
func (g Gates) Refused() (all []Refusal) {
	for _, name := range slices.Sorted(maps.Keys(g.set)) {
		about, known := g.known[name]
		switch {
		case name == "AllAlpha" || name == "AllBeta":
		case !known:
			all = append(all, Refusal{name, fmt.Sprintf("Kubernetes 1.%d has no feature gate %s", g.minor, name), "remove it, or correct its name"})
		case about.locked && g.set[name] != about.on:
			all = append(all, Refusal{name, fmt.Sprintf("Kubernetes 1.%d has locked %s to %t", g.minor, name, about.on), "remove it"})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(g.known)) {
		for _, needed := range g.known[name].needs {
			if g.Off(name) || !g.Off(needed) {
				continue
			}
			chosen := name
			if _, set := g.set[needed]; set {
				chosen = needed
			}
			all = append(all, Refusal{chosen, fmt.Sprintf("the feature gate %s is on, and needs %s", name, needed),
				fmt.Sprintf("set %s: true, or %s: false", needed, name)})
		}
	}
	return all
}
