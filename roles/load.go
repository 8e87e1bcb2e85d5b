package roles

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Load reads a role and the roles it extends, and applies the overlay to each: overlay files replace built-in files of the same path or
// add new ones, and role.yaml is merged by key. overlay may be nil. All problems are reported at once.
func Load(builtin, overlay fs.FS, name string) (Role, error) {
	l := &loader{layers: layers(builtin, overlay)}
	known, err := List(builtin, overlay)
	if err != nil {
		return Role{}, fmt.Errorf("roles: %w", err)
	}
	if !slices.Contains(known, name) {
		return Role{}, fmt.Errorf("role %q is not known, only %s: correct the tag or the configuration, "+
			"or add roles/%s/role.yaml to the store", name, strings.Join(known, ", "), name)
	}
	l.load(name, nil)
	if len(l.errs) > 0 {
		return Role{}, fmt.Errorf("role %s: %w", name, errors.Join(l.errs...))
	}
	role := Role{Name: name, Labels: map[string]string{}}
	for _, p := range l.parts {
		l.errs = append(l.errs, role.merge(p)...)
	}
	if err := errors.Join(append(l.errs, role.check()...)...); err != nil {
		return Role{}, fmt.Errorf("role %s: %w", name, err)
	}
	role.Extends = l.order[:len(l.order)-1]
	slices.SortFunc(role.Dirs, func(a, b Dir) int { return strings.Compare(a.Path, b.Path) })
	slices.SortFunc(role.Files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	return role, nil
}

// List returns the sorted names of the roles that a node can have. It includes roles with a broken role.yaml, so that Load can report
// the error.
func List(builtin, overlay fs.FS) ([]string, error) {
	var names, abstract []string
	for _, l := range layers(builtin, overlay) {
		entries, err := fs.ReadDir(l.fs, ".")
		if errors.Is(err, fs.ErrNotExist) {
			continue // a store without an overlay
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.name, err)
		}
		for _, e := range entries {
			if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
				continue
			}
			if m, _, err := l.manifest(e.Name()); err == nil && m.Abstract {
				abstract = append(abstract, e.Name())
			}
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(n string) bool { return slices.Contains(abstract, n) }), nil
}

func layers(builtin, overlay fs.FS) []layer {
	all := []layer{{"roles", builtin}}
	if overlay != nil {
		all = append(all, layer{"overlay", overlay})
	}
	return all
}

type loader struct {
	layers []layer
	order  []string // role names in load order
	parts  []part
	errs   []error
}

// load loads the roles that a role extends, then the role itself, built-in before overlay. Each role is loaded only once.
func (l *loader) load(name string, chain []string) {
	if slices.Contains(chain, name) {
		l.errs = append(l.errs, fmt.Errorf("roles extend each other in a cycle: %s", strings.Join(append(chain, name), " -> ")))
		return
	}
	if slices.Contains(l.order, name) {
		return
	}
	var parts []part
	found := false
	for _, layer := range l.layers {
		m, ok, manifestErr := layer.manifest(name)
		files, filesErr := layer.files(name)
		partials, partialsErr := layer.partials(name)
		if err := errors.Join(manifestErr, filesErr, partialsErr); err != nil {
			l.errs = append(l.errs, err)
		}
		found = found || ok || manifestErr != nil
		parts = append(parts, part{role: name, layer: layer.name, manifest: m, files: files, partials: partials})
	}
	if !found {
		subject := "role " + name
		if len(chain) > 0 {
			subject += ", which " + chain[len(chain)-1] + " extends,"
		}
		l.errs = append(l.errs, fmt.Errorf("%s has no role.yaml: add it, or remove the role", subject))
		return
	}
	for _, p := range parts {
		for _, parent := range p.manifest.Extends {
			l.load(parent, append(slices.Clone(chain), name))
		}
	}
	l.order = append(l.order, name)
	l.parts = append(l.parts, parts...)
}
