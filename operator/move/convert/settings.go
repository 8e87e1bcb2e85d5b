package convert

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/internal/human"
	"rekindle/operator/directory/lint"
	"rekindle/operator/directory/offline"
)

// place is a path in cluster.yaml.
type place []string

// at splits a path at its dots. Keys that may have dots are added with key.
func at(path string) place { return strings.Split(path, ".") }

func (p place) key(name string) place { return append(slices.Clip(p), name) }
func (p place) at(path string) place  { return slices.Concat(p, at(path)) }
func (p place) String() string        { return strings.Join(p, ".") }

// The sections of cluster.yaml. A pool's is at("pools").key(name).
var (
	allNodes place
	masters  = at("roles.master")
	minions  = at("roles.minion")
)

// setting is one value for cluster.yaml.
type setting struct {
	from  string // the field; "" for what the tool does without being told
	place place
	value any
	item  bool // it is added to a list
}

// set claims a field for a setting. If an earlier field has set the place to something else, this one needs a person.
func (c *converter) set(f *field, p place, value any) {
	if f == nil || f.claimed {
		return
	}
	earlier := slices.IndexFunc(c.settings, func(s setting) bool { return s.from != "" && slices.Equal(s.place, p) })
	if earlier >= 0 && !reflect.DeepEqual(c.settings[earlier].value, value) {
		c.person(f, fmt.Sprintf("%s has another value, which went to %s: choose one", c.settings[earlier].from, p))
		return
	}
	f.claim()
	c.settings = append(c.settings, setting{from: f.path, place: p, value: value})
}

// setText sets a place to a field's text.
func (c *converter) setText(f *field, p place) {
	if c.usable(f) && f.String() != "" {
		c.set(f, p, f.text)
	}
}

// setList sets a place to the items of a list, or of a text with commas.
func (c *converter) setList(f *field, p place) {
	if c.usable(f) {
		c.set(f, p, f.commaList())
	}
}

// add claims a field for an item of a list.
func (c *converter) add(f *field, p place, value any) {
	if f.claim() {
		c.settings = append(c.settings, setting{from: f.path, place: p, value: value, item: true})
	}
}

// addTexts adds a text, or each one in a list.
func (c *converter) addTexts(f *field, p place) {
	for _, item := range append(f.items(), f) {
		if len(item.items()) == 0 && c.usable(item) && item.String() != "" {
			c.add(item, p, item.text)
		}
	}
}

// imply sets what the tool does without being told. A field overrides it.
func (c *converter) imply(p place, value any) {
	c.settings = slices.Insert(c.settings, 0, setting{place: p, value: value})
}

// implyItem adds to a list.
func (c *converter) implyItem(p place, value any) {
	c.settings = append(c.settings, setting{place: p, value: value, item: true})
}

// valueAt returns the last value that was set, or nil.
func (c *converter) valueAt(p place) any {
	for _, s := range slices.Backward(c.settings) {
		if slices.Equal(s.place, p) {
			return s.value
		}
	}
	return nil
}

// render returns cluster.yaml with these settings.
func (c *converter) render(settings []setting) ([]byte, error) {
	root := map[string]any{"cluster": c.Cluster}
	if c.options.Store != "" {
		root["store"] = c.options.Store
	}

	for _, s := range settings {
		parent, last := root, s.place[len(s.place)-1]
		for _, name := range s.place[:len(s.place)-1] {
			child, ok := parent[name].(map[string]any)
			if !ok {
				child = map[string]any{}
				parent[name] = child
			}
			parent = child
		}

		items, _ := parent[last].([]any)
		switch {
		case !s.item:
			parent[last] = s.value
		case !slices.ContainsFunc(items, func(item any) bool { return reflect.DeepEqual(item, s.value) }):
			parent[last] = append(items, s.value)
		}
	}
	return yaml.Marshal(root)
}

// finish moves the settings that `rekindle check` would refuse to the list for a person, and writes the files.
func (c *converter) finish() (err error) {
	shared, pools := c.bySection()
	if shared, err = c.accepted(shared, nil, ""); err != nil {
		return err
	}
	kept := slices.Clone(shared)
	for _, pool := range pools {
		own, err := c.accepted(pool, shared, pool[0].place[1])
		if err != nil {
			return err
		}
		kept = append(kept, own...)
	}

	for _, s := range kept {
		if s.from != "" {
			c.Carried = append(c.Carried, Entry{s.from, s.place.String()})
		}
	}
	if c.Config, err = c.render(kept); err != nil {
		return err
	}
	c.Terraform, err = c.terraform.render()
	return err
}

// bySection separates the settings of each pool from the others, so that a pool is checked without the other pools.
func (c *converter) bySection() (shared []setting, pools [][]setting) {
	index := map[string]int{}
	for _, s := range c.settings {
		if s.place[0] != "pools" {
			shared = append(shared, s)
			continue
		}
		if _, known := index[s.place[1]]; !known {
			index[s.place[1]], pools = len(pools), append(pools, nil)
		}
		pools[index[s.place[1]]] = append(pools[index[s.place[1]]], s)
	}
	return shared, pools
}

// accepted returns the settings that pass the checks, beside base. If not all do, it halves the rest until it has found each culprit.
func (c *converter) accepted(settings, base []setting, pool string) ([]setting, error) {
	if c.mistake(slices.Concat(base, settings), pool) == "" {
		return settings, nil
	}

	var kept, rest []setting
	for _, s := range settings { // the networks and versions fit only together
		if s.from == "" {
			kept = append(kept, s)
		} else {
			rest = append(rest, s)
		}
	}
	if why := c.mistake(slices.Concat(base, kept), pool); why != "" {
		return nil, fmt.Errorf("the result would not be valid: %s; --cluster and --store may correct it", why)
	}

	type refusal struct {
		setting
		why string
	}
	var refused []refusal
	var try func(group []setting)
	try = func(group []setting) {
		switch why := c.mistake(slices.Concat(base, kept, group), pool); {
		case why == "":
			kept = append(kept, group...)
		case len(group) == 1:
			refused = append(refused, refusal{group[0], why})
		default:
			try(group[:len(group)/2])
			try(group[len(group)/2:])
		}
	}
	try(rest)

	for _, r := range refused { // it may have lacked only a later setting
		if c.mistake(slices.Concat(base, kept, []setting{r.setting}), pool) == "" {
			kept = append(kept, r.setting)
		} else {
			c.Person = append(c.Person, Entry{r.from, "left out, because " + r.why})
		}
	}
	return kept, nil
}

// maxMistake limits a message of the checks, in characters.
const maxMistake = 400

// mistake returns the first error that the settings give a master or a minion, or "".
func (c *converter) mistake(settings []setting, pool string) string {
	data, err := c.render(settings)
	if err != nil {
		return err.Error()
	}
	layers, roles := []config.Layer{{Data: data}}, []string{"master", "minion"}
	if pool != "" {
		layers, roles = append(layers, config.Layer{Data: fmt.Appendf(nil, "pool: %q", pool)}), roles[1:]
	}

	for _, role := range roles {
		if errs := config.ResolveFor(role, layers...).Problems.Errors(); len(errs) > 0 {
			return describe(errs[0])
		}
		_, in, err := offline.Files{Layers: layers, Facts: offline.Example(), Role: role}.Input()
		var p *plan.Plan
		if err == nil {
			p, err = plan.Make(in)
		}
		if err != nil {
			return human.Shorten(human.OneLine(err.Error()), maxMistake, "...")
		}
		if errs := lint.Plan(&in.Config, p).Errors(); len(errs) > 0 {
			return describe(errs[0])
		}
	}
	return ""
}

func describe(p config.Problem) string {
	return human.Shorten(human.Join(": ", p.Path, p.Message)+human.When(p.Remedy != "", " ("+p.Remedy+")"), maxMistake, "...")
}
