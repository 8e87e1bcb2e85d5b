package plan

import (
	"path"
	"slices"
	"strings"
)

// globs renders the inputs of a file or unit and drops empty results.
func (m *maker) globs(where string, texts []string) (globs []string) {
	for _, text := range texts {
		glob := m.text(where+": inputs", text)
		if glob == "" {
			continue
		}
		if _, err := path.Match(glob, ""); err != nil {
			m.fail(problem(where+": inputs", "%q: %w", glob, err))
		}
		globs = append(globs, glob)
	}
	return globs
}

// inputs returns the paths of the plan that the globs match.
func (m *maker) inputs(globs []string) (all []string) {
	if m.paths == nil {
		m.paths = m.plan.Paths()
	}
	for _, glob := range globs {
		literal := glob
		if i := strings.IndexAny(glob, `*?[\`); i >= 0 {
			literal = glob[:i]
		}
		first, _ := slices.BinarySearch(m.paths, literal)
		for _, name := range m.paths[first:] {
			if !strings.HasPrefix(name, literal) {
				break
			}
			if ok, _ := path.Match(glob, name); ok {
				all = append(all, name)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// fileInputs turns the files' globs into paths, once all paths are known.
func (m *maker) fileInputs() {
	for i, f := range m.plan.Files {
		m.plan.Files[i].Inputs = slices.DeleteFunc(m.inputs(f.Inputs), func(in string) bool { return in == f.Path })
	}
}

// Paths returns the sorted paths of the files and archives that the plan writes.
func (p *Plan) Paths() (all []string) {
	for _, o := range p.outputs() {
		all = append(all, o.path)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// output is a file that a plan writes, or, if tree is set, a directory that an archive is unpacked into.
type output struct {
	what, path string
	tree       bool
}

func (p *Plan) outputs() (all []output) {
	for _, f := range p.Files {
		all = append(all, output{"file", f.Path, false})
	}
	for _, a := range p.Assets {
		all = append(all, output{"asset", a.Path, a.Unpack})
	}
	for _, a := range p.Authorities {
		for _, name := range []string{a.Path, a.Key, a.Signer} {
			if name != "" {
				all = append(all, output{"CA " + a.Name, name, false})
			}
		}
	}
	for _, c := range p.Certs {
		all = append(all, output{"cert", c.Path, false})
		if c.Key != "" {
			all = append(all, output{"key of cert " + c.Path, c.Key, false})
		}
	}
	return all
}

// checkInputs validates the Inputs and Exclusive fields of files, which control restarts.
func checkInputs(p *Plan) (errs []error) {
	inputsOf := map[string][]string{}
	for _, f := range p.Files {
		inputsOf[f.Path] = f.Inputs
	}
	for _, f := range p.Files {
		marked := strings.Contains(f.Content, InputsMark)
		switch {
		case marked && len(f.Inputs) == 0:
			errs = append(errs, problem(f.Path, "has %s and no inputs: list the inputs under files in role.yaml, or remove it", InputsMark))
		case !marked && len(f.Inputs) > 0:
			errs = append(errs, problem(f.Path, "has inputs but no placeholder for their digest: write %s into it, in a static pod as "+
				"annotation rekindle/inputs: %q", InputsMark, InputsMark))
		case reachable(f.Path, f.Inputs, inputsOf, len(p.Files)):
			errs = append(errs, problem(f.Path, "its inputs lead back to itself: remove one of them"))
		}
		if f.Exclusive != "" && !slices.ContainsFunc(p.Units, func(u Unit) bool { return u.Name == f.Exclusive }) {
			errs = append(errs, problem(f.Path, "exclusive: %s is not a unit of the plan: name the one that restarts something when the "+
				"file changes", f.Exclusive))
		}
	}
	return errs
}

// reachable reports whether goal is reachable by following inputs for at most depth steps.
func reachable(goal string, from []string, inputsOf map[string][]string, depth int) bool {
	return depth > 0 && slices.ContainsFunc(from, func(in string) bool {
		return in == goal || reachable(goal, inputsOf[in], inputsOf, depth-1)
	})
}
