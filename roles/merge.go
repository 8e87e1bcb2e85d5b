package roles

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"go.yaml.in/yaml/v4"
)

// merge merges p over the role.
func (r *Role) merge(p part) []error {
	m := p.manifest
	if m.Description != "" && p.role == r.Name {
		r.Description = m.Description
	}
	if m.Etcd != "" {
		r.Etcd = m.Etcd
	}
	maps.Copy(r.Labels, m.Labels)
	for _, t := range m.Taints {
		r.Taints = slices.DeleteFunc(r.Taints, func(old Taint) bool { return old.Key == t.Key && old.Effect == t.Effect })
		r.Taints = append(r.Taints, t)
	}
	for _, f := range p.partials {
		r.Partials = slices.DeleteFunc(r.Partials, func(old File) bool { return old.Path == f.Path })
		r.Partials = append(r.Partials, f)
	}
	for _, f := range p.files {
		i := slices.IndexFunc(r.Files, func(old File) bool { return old.Path == f.Path })
		if i < 0 {
			r.Files = append(r.Files, f)
			continue
		}
		// A replacement file has its own syntax but inherits all other attributes.
		f.Mode, f.When, f.Inputs, f.Exclusive = r.Files[i].Mode, r.Files[i].When, r.Files[i].Inputs, r.Files[i].Exclusive
		r.Files[i] = f
	}

	s := manifestErrors{source: path.Join(p.layer, p.role, "role.yaml")}
	r.Dirs = merge(&s, r.Dirs, m.Dirs, func(d Dir) string { return d.Path }, atEnd[Dir])
	r.Assets = merge(&s, r.Assets, m.Assets, Asset.Key, atEnd[Asset])
	r.Authorities = merge(&s, r.Authorities, m.Authorities, func(a Authority) string { return a.Name }, atEnd[Authority])
	r.Certs = merge(&s, r.Certs, m.Certs, func(c Cert) string { return c.Path }, atEnd[Cert])
	r.Files = merge(&s, r.Files, m.Files, func(f File) string { return f.Path }, func([]File, File) (int, error) {
		return 0, fmt.Errorf("has no text: add it under %s", path.Join(p.layer, p.role, "rootfs"))
	})
	r.Units = merge(&s, r.Units, m.Units, func(u Unit) string { return u.Name }, beforeUnit)
	return s.errs
}

// check validates the merged role.
func (r *Role) check() (errs []error) {
	for _, d := range r.Dirs {
		if err := CheckPath(d.Path); err != nil {
			errs = append(errs, fmt.Errorf("dir: %w", err))
		}
	}
	for _, a := range r.Assets {
		if err := CheckPath(a.Path); err != nil {
			errs = append(errs, fmt.Errorf("asset %s: %w", a.Key(), err))
		}
		if a.Object == "" {
			errs = append(errs, fmt.Errorf("asset %s: names no object: add object: <path in the store>", a.Key()))
		}
	}
	for _, f := range r.Files {
		if !slices.Contains([]string{Template, Percent, Plain}, f.Syntax) {
			errs = append(errs, fmt.Errorf("%s: syntax %q is not known: use template, percent or plain", f.Source, f.Syntax))
		}
	}
	return errs
}

// manifestErrors collects the errors in one role.yaml.
type manifestErrors struct {
	source string
	errs   []error
}

func (s *manifestErrors) at(n *yaml.Node, err error) {
	s.errs = append(s.errs, fmt.Errorf("%s:%d:%d: %w", s.source, n.Line, n.Column, err))
}

// check validates entry if it is a checker. It reports errors at n, where the entry was last changed.
func (s *manifestErrors) check(n *yaml.Node, name string, entry any) {
	if c, ok := entry.(checker); ok {
		if err := c.Check(); err != nil {
			s.at(n, fmt.Errorf("%s: %w", name, err))
		}
	}
}

// checker is an entry that can validate itself after merging.
type checker interface{ Check() error }

// merge merges the entries of a role.yaml into a list. An entry with a known key overrides only the fields it sets, or deletes the item
// with "remove: true". A new entry is inserted at the index that place returns.
func merge[T any](s *manifestErrors, list []T, nodes []yaml.Node, key func(T) string, place func([]T, T) (int, error)) []T {
	list = slices.Clone(list)
	for i := range nodes {
		node := &nodes[i]
		remove, err := cutRemove(node)
		if err != nil {
			s.errs = append(s.errs, withPosition(s.source, err))
			continue
		}
		var entry T
		if err := node.Load(&entry, yaml.WithKnownFields()); err != nil {
			s.errs = append(s.errs, withPosition(s.source, err))
			continue
		}
		name := key(entry)
		if name == "" {
			s.at(node, fmt.Errorf("an entry without a name or path"))
			continue
		}
		at := slices.IndexFunc(list, func(old T) bool { return key(old) == name })
		switch {
		case remove && at < 0:
			s.at(node, fmt.Errorf("removes %s, which is not defined: drop the entry", name))
		case remove:
			list = slices.Delete(list, at, at+1)
		case at >= 0:
			if err := node.Load(&list[at], yaml.WithKnownFields()); err != nil {
				s.errs = append(s.errs, withPosition(s.source, err))
			}
			s.check(node, name, list[at])
		default:
			at, err := place(list, entry)
			if err != nil {
				s.at(node, fmt.Errorf("%s %w", name, err))
				continue
			}
			list = slices.Insert(list, at, entry)
			s.check(node, name, entry)
		}
	}
	return list
}

// cutRemove takes "remove" out of an entry, so that the rest can be decoded strictly.
func cutRemove(node *yaml.Node) (remove bool, err error) {
	for i := 0; i+1 < len(node.Content); i += 2 {
		if node.Content[i].Value == "remove" {
			err = node.Content[i+1].Load(&remove)
			node.Content = slices.Delete(slices.Clone(node.Content), i, i+2)
			return remove, err
		}
	}
	return false, nil
}

func atEnd[T any](list []T, _ T) (int, error) { return len(list), nil }

func beforeUnit(list []Unit, u Unit) (int, error) {
	if u.Before == "" {
		return len(list), nil
	}
	at := slices.IndexFunc(list, func(other Unit) bool { return other.Name == u.Before })
	if at < 0 {
		return 0, fmt.Errorf("comes before %s, which is not defined", u.Before)
	}
	return at, nil
}
