package config

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

type field struct {
	name  string
	index int
}

// fieldsOf returns the keys that a struct of the schema accepts.
func fieldsOf(t reflect.Type) []field {
	stored, _ := knownFields.Load(t)
	if fields, known := stored.([]field); known {
		return fields
	}

	out := make([]field, 0, t.NumField())
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("yaml"), ",")
		if name != "" && name != "-" {
			out = append(out, field{name, i})
		}
	}
	knownFields.Store(t, out)
	return out
}

// knownFields has the results of fieldsOf, by type.
var knownFields sync.Map

// Paths returns the dotted paths of all schema fields; lists are marked "[]" and mappings with free keys ".*":
// "kubernetes.serviceCIDRs[]", "files[].path", "node.labels.*".
func Paths() []string {
	var out []string
	var walk func(t reflect.Type, path string)
	walk = func(t reflect.Type, path string) {
		switch t.Kind() {
		case reflect.Struct:
			for _, f := range fieldsOf(t) {
				walk(t.Field(f.index).Type, childPath(path, f.name))
			}
			return
		case reflect.Slice:
			if t.Elem().Kind() == reflect.Struct {
				out = append(out, path+"[]")
			}
			walk(t.Elem(), path+"[]")
			return
		case reflect.Map:
			out = append(out, path+".*")
			if t.Elem().Kind() == reflect.Struct {
				walk(t.Elem(), path+".*")
			}
			return
		}
		out = append(out, path)
	}
	walk(reflect.TypeFor[Config](), "")
	return out
}

// suggest returns the remedy for an unknown key: a similar key at this level, the same key elsewhere in the schema, or else the list of
// valid keys.
func suggest(name, path string, fields []field) string {
	if name == includeKey && path == "" {
		return "only the cluster.yaml of a directory can include files"
	}

	best, distance := "", 3
	for _, f := range fields {
		if normalizeKey(f.name) == normalizeKey(name) {
			return "did you mean " + f.name + "? Keys are case-sensitive"
		}
		if n := EditDistance(normalizeKey(f.name), normalizeKey(name)); n < min(distance, len(f.name)/2+1) {
			best, distance = f.name, n
		}
	}
	if best != "" {
		return "did you mean " + best + "?"
	}
	var elsewhere []string
	for _, p := range Paths() {
		last := strings.TrimSuffix(strings.TrimSuffix(p, ".*"), "[]")
		if i := strings.LastIndexByte(last, '.'); normalizeKey(last[i+1:]) == normalizeKey(name) && !strings.Contains(last, "[]") && !strings.Contains(last, "*") {
			elsewhere = append(elsewhere, last)
		}
		// Paths has no entry for a section such as kubernetes, so match the first path element too.
		if first, _, ok := strings.Cut(last, "."); ok && path != "" && normalizeKey(first) == normalizeKey(name) && !slices.Contains(elsewhere, first) {
			elsewhere = append(elsewhere, first)
		}
	}
	if len(elsewhere) > 0 && len(elsewhere) <= 3 {
		return "did you mean " + strings.Join(elsewhere, " or ") + "?"
	}
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.name
	}
	return "remove it; the keys here are " + strings.Join(names, ", ")
}

// normalizeKey makes service_cidrs, service-cidrs and serviceCIDRs the same.
func normalizeKey(name string) string {
	return strings.ToLower(strings.NewReplacer("_", "", "-", "").Replace(truncate(name, 40)))
}

// EditDistance returns the Levenshtein distance between a and b, in bytes.
func EditDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, diagonal+1)
		}
	}
	return row[len(b)]
}

// walk calls visit for every value in v, including free-form ones, with its path and struct tag. List items inherit the list's tag.
func walk(v reflect.Value, path string, tag reflect.StructTag, visit func(path string, v reflect.Value, tag reflect.StructTag)) {
	visit(path, v, tag)
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			walk(v.Elem(), path, "", visit)
		}
	case reflect.Struct:
		for _, f := range fieldsOf(v.Type()) {
			walk(v.Field(f.index), childPath(path, f.name), v.Type().Field(f.index).Tag, visit)
		}
	case reflect.Slice:
		for i := range v.Len() {
			walk(v.Index(i), itemPath(path, i), tag, visit)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			walk(v.MapIndex(key), childPath(path, key.String()), "", visit)
		}
	}
}

// itemPath returns the path of a list item.
func itemPath(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// childPath appends a key to a path: `.key`, or `["a.key"]` where a dot would be ambiguous.
func childPath(path, key string) string {
	key = truncate(key, 120)
	plain := key != "" && !strings.ContainsFunc(key, func(r rune) bool {
		return !(r == '_' || r == '-' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z')
	})
	switch {
	case !plain:
		return fmt.Sprintf("%s[%q]", path, key)
	case path == "":
		return key
	}
	return path + "." + key
}

// parentPath returns path without its last element.
func parentPath(path string) string {
	if strings.HasSuffix(path, `"]`) {
		return path[:max(strings.LastIndex(path, `["`), 0)]
	}
	return path[:max(strings.LastIndexAny(path, ".["), 0)]
}

// isUnder reports whether path is inside parent.
func isUnder(path, parent string) bool {
	rest, ok := strings.CutPrefix(path, parent)
	return ok && rest != "" && (parent == "" || rest[0] == '.' || rest[0] == '[')
}
