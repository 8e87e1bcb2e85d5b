// Package drawn draws settings that the configuration's schema accepts, and damaged contents for a machine's files, without knowing
// whether a node can run with them.
//
// Every host that it names is on loopback, and every program is harmless: simulated nodes share both with the test's machine.
package drawn

import (
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/config"
)

// Setting is a value for cluster.yaml.
type Setting struct {
	Path  string // dotted
	Value any
}

// schema is one node of the JSON schema.
type schema = map[string]any

// attempts is how many values a field gets before another is drawn. A field with several texts accepts few of their combinations.
const attempts = 5000

// Draw returns a seed's setting: a file or a unit for a quarter of the seeds each, and otherwise any field. valid reports whether the
// configuration accepts it.
func Draw(seed uint64, valid func(Setting) bool) Setting {
	random, all := rand.New(rand.NewPCG(seed, 2)), Fields()
	names := slices.Sorted(maps.Keys(all))
	for {
		name := pick(random, "files", "units", pick(random, names...), pick(random, names...))
		if s, found := Field(random, name, valid); found {
			return lengthened(random, s, valid)
		}
	}
}

// mostItems is how long a drawn list gets.
const mostItems = 4

// lengthened adds items to a setting that is a list. Each is drawn by itself, because a whole list of random items is seldom valid.
func lengthened(random *rand.Rand, s Setting, valid func(Setting) bool) Setting {
	items, isList := s.Value.([]any)
	if !isList {
		return s
	}

	joined := func(more Setting) Setting {
		added, _ := more.Value.([]any) // the field is the same
		return Setting{Path: s.Path, Value: slices.Concat(items, added)}
	}
	for range random.IntN(mostItems) {
		more, found := Field(random, s.Path, func(more Setting) bool { return valid(joined(more)) })
		if !found {
			break
		}
		items, _ = joined(more).Value.([]any)
	}
	return Setting{Path: s.Path, Value: items}
}

// Field returns a valid setting of one field, if it finds any.
func Field(random *rand.Rand, path string, valid func(Setting) bool) (Setting, bool) {
	of := Fields()[path]
	for range attempts {
		s := Setting{Path: path, Value: value(random, path, of)}
		if valid(s) {
			return s, true
		}
	}
	return Setting{}, false
}

// Fields returns the schemas of all fields that are not sections, by their paths. Roles, pools and included files only repeat them.
func Fields() map[string]schema {
	all := map[string]schema{}
	var walk func(prefix string, of schema)
	walk = func(prefix string, of schema) {
		for name, field := range properties(of) {
			if len(properties(field)) > 0 {
				walk(prefix+name+".", field)
			} else {
				all[prefix+name] = field
			}
		}
	}
	walk("", config.JSONSchema())

	maps.DeleteFunc(all, func(path string, _ schema) bool { return path == "roles" || path == "pools" || path == "include" })
	return all
}

func properties(of schema) map[string]schema {
	all := map[string]schema{}
	listed, _ := of["properties"].(map[string]any)
	for name, field := range listed {
		all[name], _ = field.(schema)
	}
	return all
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// value returns a value that has a schema's type.
func value(random *rand.Rand, path string, of schema) any {
	if choices, _ := of["enum"].([]any); len(choices) > 0 {
		return pick(random, slices.DeleteFunc(slices.Clone(choices), func(choice any) bool { return choice == nil })...)
	}
	if special := specialTexts[path]; special != nil {
		return special(random)
	}

	description, _ := of["description"].(string)
	switch typeOf(of) {
	case "boolean":
		return true
	case "integer":
		return within(random, description, func(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) })
	case "array":
		items, _ := of["items"].(schema)
		return []any{value(random, path+"[]", items)}
	case "object":
		return object(random, path, of)
	}

	if strings.Contains(description, "A duration") {
		return within(random, description, time.ParseDuration).String()
	}
	return pick(random, texts...)
}

func typeOf(of schema) string {
	switch named := of["type"].(type) {
	case string:
		return named
	case []string:
		return named[0]
	case []any:
		first, _ := named[0].(string)
		return first
	}
	return "object"
}

// object returns some of a schema's properties, or one entry of a mapping.
func object(random *rand.Rand, path string, of schema) map[string]any {
	fields, drawn := properties(of), map[string]any{}
	if len(fields) == 0 {
		entry, isTyped := of["additionalProperties"].(schema)
		if !isTyped {
			entry = schema{"type": "string"}
		}
		return map[string]any{pick(random, keys...): value(random, path+".*", entry)}
	}

	for _, name := range slices.Sorted(maps.Keys(fields)) {
		description, _ := fields[name]["description"].(string)
		if strings.Contains(description, "Required") || random.IntN(2) == 0 {
			drawn[name] = value(random, path+"."+name, fields[name])
		}
	}
	return drawn
}

var statedRange = regexp.MustCompile(`From (\S+) to (\S+)\.`)

// within returns a number of the range that a description states. Faults are most likely at its ends.
func within[T ~int64](random *rand.Rand, description string, parse func(string) (T, error)) T {
	stated := statedRange.FindStringSubmatch(description)
	if stated == nil {
		return pick[T](random, 1, 100, 1000, T(10*time.Minute), T(24*time.Hour))
	}
	least, _ := parse(stated[1]) // the schema prints them with the same type
	most, _ := parse(stated[2])
	return pick(random, least, most, min(2*least+1, most))
}
