package config

import (
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
)

// text decodes a string. A struct field requires a YAML string, because other YAML parsers read 1.30 and 0644 as numbers. In a string
// map (labels, flags, sysctls) any scalar is taken as written.
func (d *decoder) text(n *yaml.Node, p destination) bool {
	if n.Kind != yaml.ScalarNode {
		d.report(n, p.path, "want text, got "+describe(n), "write one value")
		return false
	}
	switch n.ShortTag() {
	case "!!str", "!!timestamp":
	case "!!bool", "!!int", "!!float":
		if !p.anyScalar {
			d.report(n, p.path, "want text, got "+describe(n), `quote it: "`+n.Value+`"`)
			return false
		}
	default:
		d.report(n, p.path, "want text, got "+describe(n), "remove the tag")
		return false
	}
	if (!p.anyScalar || machineReadMaps.MatchString(p.path)) && hasPasteArtifacts(n.Value) {
		d.report(n, p.path, "a no-break space or typographic quotes around "+quote(strings.Trim(n.Value, pasteArtifacts)),
			"retype the value: these characters come from a word processor or a web page")
		return false
	}
	p.into.SetString(n.Value)
	return true
}

// machineReadMaps matches the paths of mappings whose values are parsed by a program.
var machineReadMaps = lazyRegexp(`^sysctls\b|\bextraArgs\b`)

// pasteArtifacts are hard-to-spot characters that copy and paste leaves around a value.
const pasteArtifacts = "\u00a0\u200b\u202f\u2060\ufeff\u201c\u201d\u201e\u2018\u2019"

func hasPasteArtifacts(value string) bool { return value != strings.Trim(value, pasteArtifacts) }

func (d *decoder) optional(n *yaml.Node, p destination) bool {
	if isNull(n) {
		p.into.SetZero()
		return true
	}
	inner := p
	inner.into = reflect.New(p.into.Type().Elem()).Elem()
	if !d.text(n, inner) {
		return false
	}
	p.into.Set(inner.into.Addr())
	return true
}

func (d *decoder) boolean(n *yaml.Node, p destination) bool {
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!bool" {
		d.report(n, p.path, "want true or false, got "+describe(n), "write true or false, without quotes")
		return false
	}
	p.into.SetBool(n.Value[0] == 't' || n.Value[0] == 'T')
	return true
}

var decimal = lazyRegexp(`^[-+]?(0|[1-9][0-9]*)$`)

func (d *decoder) integer(n *yaml.Node, p destination) bool {
	huge := n.Kind == yaml.ScalarNode && n.ShortTag() == "!!float" && decimal.MatchString(n.Value) // too large for the library
	if n.Kind != yaml.ScalarNode || n.ShortTag() != "!!int" && !huge {
		d.report(n, p.path, "want a whole number, got "+describe(n), "write digits only, without quotes or unit")
		return false
	}
	if !decimal.MatchString(n.Value) {
		// YAML parsers disagree on whether 010 is ten or eight.
		d.report(n, p.path, "want a decimal number, got "+describe(n), "write it in decimal, without leading zeros or underscores")
		return false
	}
	v, err := strconv.ParseInt(n.Value, 10, p.into.Type().Bits())
	if err != nil {
		d.report(n, p.path, "the number "+truncate(n.Value, 40)+" is out of range", "write a number with fewer digits")
		return false
	}
	p.into.SetInt(v)
	return true
}

func (d *decoder) duration(n *yaml.Node, p destination) bool {
	if n.Kind != yaml.ScalarNode {
		d.report(n, p.path, "want a duration, got "+describe(n), "write for instance 30s, 5m or 1h30m")
		return false
	}
	v, err := time.ParseDuration(n.Value)
	switch {
	case n.ShortTag() == "!!int" || n.ShortTag() == "!!float":
		d.report(n, p.path, "the duration "+truncate(n.Value, 40)+" has no unit", "add one: "+truncate(n.Value, 40)+"s")
		return false
	case err != nil:
		d.report(n, p.path, "want a duration, got "+describe(n), "write for instance 30s, 5m or 1h30m; the units are ms, s, m and h")
		return false
	}
	p.into.SetInt(int64(v))
	return true
}

// freeForm decodes a value that has no schema here: a pod, a patch, kubelet configuration. Null is kept, because the component
// interprets it itself.
func (d *decoder) freeForm(n *yaml.Node, p destination) bool {
	into := p.into
	switch n.Kind {
	case yaml.MappingNode:
		before, merged := into.Interface().(map[string]any)
		if !merged {
			d.clearOrigins(p.path)
		}
		p.into = reflect.ValueOf(&before).Elem()
		d.mapping(n, p)
	case yaml.SequenceNode:
		p.into = reflect.ValueOf(new([]any)).Elem()
		d.list(n, p)
	default:
		v, ok := d.jsonScalar(n, p)
		if !ok {
			return false
		}
		d.clearOrigins(p.path)
		p.into = reflect.New(into.Type()).Elem()
		if v != nil {
			p.into.Set(reflect.ValueOf(v))
		}
	}
	into.Set(p.into)
	return true
}

// jsonScalar decodes a scalar into one of JSON's types.
func (d *decoder) jsonScalar(n *yaml.Node, p destination) (any, bool) {
	switch n.ShortTag() {
	case "!!null":
		return nil, true
	case "!!str", "!!timestamp":
		return n.Value, true
	case "!!bool", "!!int", "!!float":
		var v any
		if err := n.Load(&v); err != nil {
			d.report(n, p.path, "want a value, got "+describe(n), "quote it")
			return nil, false
		}
		if f, ok := v.(float64); ok && (math.IsNaN(f) || math.IsInf(f, 0)) {
			d.report(n, p.path, "not a valid JSON number", "write a finite number, or quote it")
			return nil, false
		}
		return v, true
	}
	d.report(n, p.path, "want a value, got "+describe(n), "remove the tag")
	return nil, false
}
