package config

import (
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
)

// summedList is a list to which a later layer adds its items.
type summedList struct {
	path string
	of   func(*Config) any // a pointer to the list
	// identity names the fields by which an item replaces an earlier layer's. Without any, only an equal item does.
	identity []string
	// laterFirst puts the later layer's items first, because the first item is the one in use.
	laterFirst bool
}

var summedLists = []summedList{
	{path: "node.taints", of: func(c *Config) any { return &c.Node.Taints }, identity: []string{"Key", "Effect"}},
	{path: "pki.names", of: func(c *Config) any { return &c.PKI.Names }},
	{path: "join.iamRoles", of: func(c *Config) any { return &c.Join.IAMRoles }},
	{path: "access.iam", of: func(c *Config) any { return &c.Access.IAM }, identity: []string{"ARN"}},
	{path: "access.pods", of: func(c *Config) any { return &c.Access.Pods }, identity: []string{"ServiceAccount"}},
	{path: "kubernetes.encryptionKeys", of: func(c *Config) any { return &c.Kubernetes.EncryptionKeys }, laterFirst: true},
	{path: "kubernetes.admissionPlugins", of: func(c *Config) any { return &c.Kubernetes.AdmissionPlugins }},
	{path: "proxy.noProxy", of: func(c *Config) any { return &c.Proxy.NoProxy }},
	{path: "files", of: func(c *Config) any { return &c.Files }, identity: []string{"Path"}},
	{path: "patches", of: func(c *Config) any { return &c.Patches }},
	{path: "units", of: func(c *Config) any { return &c.Units }, identity: []string{"Name"}},
	{path: "modules", of: func(c *Config) any { return &c.Modules }},
}

// item is one item of a summed list, with the origins below it by the rest of their paths.
type item struct {
	value   reflect.Value
	origins map[string]origin
}

func (l summedList) items(c *Config, origins map[string]origin) (all []item) {
	list := reflect.ValueOf(l.of(c)).Elem()
	for i := range list.Len() {
		all = append(all, item{value: reflect.ValueOf(list.Index(i).Interface()), origins: map[string]origin{}})
	}
	if len(all) == 0 {
		return nil
	}

	for path, o := range origins {
		var index int
		if rest, below := strings.CutPrefix(path, l.path+"["); below {
			_, _ = fmt.Sscan(rest[:strings.Index(rest, "]")], &index) // itemPath has written it
			if index < len(all) {
				all[index].origins[strings.TrimPrefix(path, itemPath(l.path, index))] = o
			}
		}
	}
	return all
}

func (l summedList) isSame(a, b reflect.Value) bool {
	if len(l.identity) == 0 {
		return reflect.DeepEqual(a.Interface(), b.Interface())
	}
	return !slices.ContainsFunc(l.identity, func(field string) bool { return a.FieldByName(field).String() != b.FieldByName(field).String() })
}

// inherited are the summed lists before a layer is decoded, by path.
type inherited map[string][]item

func inherit(c *Config, origins map[string]origin) inherited {
	before := inherited{}
	for _, l := range summedLists {
		before[l.path] = l.items(c, origins)
	}
	return before
}

// addUp puts the inherited items back into the lists that a layer has set. An empty list and null still clear a list.
func (before inherited) addUp(c *Config, origins map[string]origin, layer *source) {
	for _, l := range summedLists {
		if len(before[l.path]) == 0 || origins[l.path].source != layer {
			continue
		}
		own := l.items(c, origins)
		if len(own) == 0 {
			continue
		}

		kept := slices.DeleteFunc(before[l.path], func(old item) bool {
			isNone := l.laterFirst && old.value.String() == Unencrypted // it counts only as the first key
			return isNone || slices.ContainsFunc(own, func(next item) bool { return l.isSame(old.value, next.value) })
		})
		all := slices.Concat(kept, own)
		if l.laterFirst {
			all = slices.Concat(own, kept)
		}

		list := reflect.ValueOf(l.of(c)).Elem()
		list.SetZero()
		maps.DeleteFunc(origins, func(path string, _ origin) bool { return strings.HasPrefix(path, l.path+"[") })
		for i, one := range all {
			list.Set(reflect.Append(list, one.value))
			for rest, o := range one.origins {
				origins[itemPath(l.path, i)+rest] = o
			}
		}
	}
}

// isPublished reports whether a layer is the store's cluster.yaml.
func (s *source) isPublished() bool { return filepath.Base(s.file) == "cluster.yaml" }

// choosers say which node reads cluster.yaml, and from where. User-data is their home.
var choosers = []string{"role", "pool", "store"}

// published are the values that cluster.yaml has set, by path. A list is one value.
type published map[string]publishedValue

type publishedValue struct {
	origin origin
	texts  []string // of a list's items, or of a single value
}

// valuesOf returns the values that have an origin, as text.
func valuesOf(c *Config, origins map[string]origin) published {
	all := published{}
	walk(reflect.ValueOf(*c), "", "", func(path string, v reflect.Value, _ reflect.StructTag) {
		o, set := origins[path]
		if !set || o.null || strings.Contains(path, "]") && listIndex.MatchString(path) {
			return
		}

		switch v.Kind() {
		case reflect.Struct, reflect.Map, reflect.Pointer, reflect.Interface:
		case reflect.Slice:
			var texts []string
			for i := range v.Len() {
				texts = append(texts, fmt.Sprint(v.Index(i)))
			}
			all[path] = publishedValue{origin: o, texts: texts}
		default:
			all[path] = publishedValue{origin: o, texts: []string{fmt.Sprint(v)}}
		}
	})
	return all
}

// overridden warns of each published value that a later layer has replaced with another.
func (p published) overridden(c *Config, origins map[string]origin) (warnings Problems) {
	now := valuesOf(c, origins)
	for path, was := range p {
		if !was.origin.source.isPublished() || slices.Contains(choosers, path) || was.holdsIn(path, now[path].texts) {
			continue
		}

		by := "a later layer"
		if o, set := origins[path]; set {
			by = o.source.file
		}
		warnings = append(warnings, was.origin.source.at(was.origin.line, was.origin.column, Problem{Path: path, Warning: true,
			Message: "is not in force, because " + by + " overrides it",
			Remedy:  "set it in one place; cluster.yaml has sections for roles and pools"}))
	}
	return warnings
}

// holdsIn reports whether a published value is still in force.
func (v publishedValue) holdsIn(path string, now []string) bool {
	at := slices.IndexFunc(summedLists, func(l summedList) bool { return l.path == path })
	if at < 0 {
		return slices.Equal(v.texts, now)
	}

	isLost := func(text string) bool { return !slices.Contains(now, text) }
	if slices.ContainsFunc(v.texts, isLost) {
		return false
	}
	return !summedLists[at].laterFirst || len(v.texts) == 0 || v.texts[0] == now[0]
}
