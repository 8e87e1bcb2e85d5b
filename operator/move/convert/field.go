package convert

import (
	"slices"
	"strconv"
	"strings"
)

// field is a value in the input. The methods accept nil, which is a field that is absent.
type field struct {
	path, key string
	kind      kind
	text      string   // of a scalar, as it was written
	children  []*field // of a mapping or a list
	claimed   bool
}

type kind int

const (
	null kind = iota
	text
	boolean
	number
	mapping
	list
)

// get returns a field below f. The names of a path are separated by dots.
func (f *field) get(path string) *field {
	for name := range strings.SplitSeq(path, ".") {
		f = f.child(name)
	}
	return f
}

func (f *field) child(name string) *field {
	all := f.entries()
	if at := slices.IndexFunc(all, func(c *field) bool { return c.key == name }); at >= 0 {
		return all[at]
	}
	return nil
}

// entries returns the fields of a mapping, and items those of a list. Anything else has none, and stays unclaimed.
func (f *field) entries() []*field { return f.childrenIf(mapping) }
func (f *field) items() []*field   { return f.childrenIf(list) }

func (f *field) childrenIf(k kind) []*field {
	if f == nil || f.kind != k {
		return nil
	}
	return f.children
}

// String returns a scalar's text, or "".
func (f *field) String() string {
	if f == nil || f.kind == null {
		return ""
	}
	return f.text
}

func (f *field) isTrue() bool {
	return f != nil && f.kind == boolean && slices.Contains([]string{"true", "yes", "y", "on"}, strings.ToLower(f.text))
}
func (f *field) isFalse() bool { return f != nil && f.kind == boolean && !f.isTrue() }

func (f *field) isEmpty() bool { return len(f.children) == 0 && f.String() == "" }

// count returns a whole number that is not negative.
func (f *field) count() (int, bool) {
	n, err := strconv.Atoi(f.String())
	return n, err == nil && n >= 0
}

// texts returns all scalars in a field.
func (f *field) texts() (all []string) {
	if f == nil {
		return nil
	}
	if f.String() != "" {
		return []string{f.text}
	}
	for _, c := range f.children {
		all = append(all, c.texts()...)
	}
	return all
}

// flagValue returns a field as a flag would have it.
func (f *field) flagValue() string {
	if f != nil && f.kind == boolean {
		return strconv.FormatBool(f.isTrue())
	}
	return strings.Join(f.texts(), ",")
}

// orDefault returns a mapping's field. If that is absent, it adds one with the old tool's default, so that a list shows it.
func (f *field) orDefault(name string, k kind, value string) *field {
	own := f.child(name)
	if f == nil || f.kind != mapping || own != nil && !own.isEmpty() {
		return own
	}
	if own == nil {
		own = new(field)
		f.children = append(f.children, own)
	}
	*own = field{path: strings.TrimPrefix(f.path+"."+name, ".") + " (by default)", key: name, kind: k, text: value}
	return own
}

// commaList returns the items of a list, or of a text with commas.
func (f *field) commaList() []string {
	return strings.FieldsFunc(strings.Join(f.texts(), ","), func(r rune) bool { return r == ',' || r == ' ' })
}

// value returns a field as JSON would hold it.
func (f *field) value() any {
	switch f.kind {
	case null:
		return nil
	case boolean:
		return f.isTrue()
	case number:
		if n, err := strconv.ParseInt(f.text, 0, 64); err == nil {
			return n
		}
		if n, err := strconv.ParseFloat(f.text, 64); err == nil {
			return n
		}
	case mapping:
		all := map[string]any{}
		for _, c := range f.children {
			all[c.key] = c.value()
		}
		return all
	case list:
		all := []any{}
		for _, c := range f.children {
			all = append(all, c.value())
		}
		return all
	}
	return f.text
}

// claim marks a field with all below it, and reports whether any of that was free.
func (f *field) claim() (wasFree bool) {
	if f == nil || f.claimed {
		return false
	}
	wasFree, f.claimed = len(f.children) == 0, true
	for _, c := range f.children {
		wasFree = c.claim() || wasFree
	}
	return wasFree
}

func (f *field) unclaimedCopy() *field {
	own := &field{path: f.path, key: f.key, kind: f.kind, text: f.text}
	for _, c := range f.children {
		own.children = append(own.children, c.unclaimedCopy())
	}
	return own
}

func (f *field) isTouched() bool {
	return f.claimed || slices.ContainsFunc(f.children, (*field).isTouched)
}

// eachUnclaimed visits the largest fields in which nothing is claimed.
func (f *field) eachUnclaimed(visit func(*field)) {
	switch {
	case f == nil || f.claimed:
	case !f.isTouched():
		visit(f)
	default:
		for _, c := range f.children {
			c.eachUnclaimed(visit)
		}
	}
}

// rename gives a field a path, and those below it theirs.
func (f *field) rename(path string) {
	f.path = path
	for i, c := range f.children {
		switch {
		case f.kind == list:
			c.rename(path + "[" + strconv.Itoa(i) + "]")
		case path == "":
			c.rename(c.key)
		default:
			c.rename(path + "." + c.key)
		}
	}
}
