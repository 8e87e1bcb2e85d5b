package plan

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"rekindle/agent/config"
)

const (
	manifestsDir     = "/etc/kubernetes/manifests"
	unitsDir         = "/etc/systemd/system"
	containerdConfig = "/etc/containerd/config.toml"
)

// addOperatorConfig adds the configuration's files, static pods, units and containerd settings to the role's, then applies patches.
func (m *maker) addOperatorConfig() {
	m.containerd()
	for _, name := range keys(m.config.StaticPods) {
		m.staticPod(name, m.config.StaticPods[name])
	}
	for _, f := range m.config.Files {
		m.file(f)
	}
	for _, u := range m.config.Units {
		m.unitFiles(u)
	}
	for _, p := range m.config.Patches {
		m.patch(p)
	}
}

// put adds a file or replaces the one at the same path. A replacement inherits Exclusive, and also Inputs if it contains InputsMark.
func (m *maker) put(origin string, f File) {
	m.origins[f.Path] = origin + " in the configuration"
	if i := m.find(f.Path); i >= 0 {
		f.Exclusive = m.plan.Files[i].Exclusive
		if strings.Contains(f.Content, InputsMark) {
			f.Inputs = m.plan.Files[i].Inputs
		}
		m.plan.Files[i] = f
		return
	}
	m.plan.Files = append(m.plan.Files, f)
}

// find returns the index of a file in the plan, or -1.
func (m *maker) find(name string) int {
	return slices.IndexFunc(m.plan.Files, func(f File) bool { return f.Path == name })
}

// containerd merges the operator's TOML over the role's config.toml and writes the registries.
func (m *maker) containerd() {
	i := m.find(containerdConfig)
	if i < 0 {
		return // a role without containerd
	}
	if text := m.config.Containerd.Config; strings.TrimSpace(text) != "" {
		merged, err := mergeTOML(m.plan.Files[i].Content, text)
		if err != nil {
			m.fail(problem("containerd.config", "%w", err))
			return
		}
		m.plan.Files[i].Content = merged
	}
	for _, r := range m.config.Containerd.Registries {
		m.put("containerd.registries", File{Path: path.Join("/etc/containerd/certs.d", r.Host, "hosts.toml"), Mode: 0o644, Content: hostsTOML(r)})
	}
}

// mergeTOML merges tables recursively and replaces all other values.
func mergeTOML(base, over string) (string, error) {
	var a, b map[string]any
	if err := toml.Unmarshal([]byte(base), &a); err != nil {
		return "", tomlError(err)
	}
	if err := toml.Unmarshal([]byte(over), &b); err != nil {
		return "", tomlError(err)
	}
	out, err := toml.Marshal(mergeMaps(a, b))
	return string(out), err
}

func mergeMaps(a, b map[string]any) map[string]any {
	for key, value := range b {
		inner, ok := value.(map[string]any)
		if below, both := a[key].(map[string]any); ok && both {
			a[key] = mergeMaps(below, inner)
			continue
		}
		a[key] = value
	}
	return a
}

// hostsTOML builds the file without an encoder, because containerd tries the hosts in the order of the file.
func hostsTOML(r config.Registry) string {
	var b strings.Builder
	str := func(text string) string {
		quoted, _ := toJSON(text) // a JSON string is a TOML basic string
		return quoted
	}
	if r.Server != "" {
		b.WriteString("server = " + str(r.Server) + "\n")
	}
	for _, mirror := range r.Mirrors {
		b.WriteString("\n[host." + str(mirror.URL) + "]\n  capabilities = [\"pull\", \"resolve\"]\n")
		if mirror.OverridePath {
			b.WriteString("  override_path = true\n")
		}
		if mirror.SkipVerify {
			b.WriteString("  skip_verify = true\n")
		}
		if mirror.CA != "" {
			b.WriteString("  ca = " + str(mirror.CA) + "\n")
		}
	}
	return strings.TrimPrefix(b.String(), "\n")
}

func (m *maker) staticPod(name string, pod map[string]any) {
	file := path.Join(manifestsDir, name+".yaml")
	if m.find(file) >= 0 {
		m.fail(problem("staticPods."+name, "the role has %s already: patch it, or choose another name", file))
		return
	}
	if !m.hasKubelet() {
		m.warn("staticPods.%s: left out: role %s has no kubelet to run it", name, m.plan.Role)
		return
	}
	text, err := toYAML(pod)
	m.fail(err)
	m.put("staticPods."+name, File{Path: file, Mode: 0o600, Content: text + "\n"})
}

func (m *maker) file(f config.File) {
	text := f.Content
	if f.Template {
		var err error
		text, err = m.render.template("files["+f.Path+"]", text)
		m.fail(err)
	}
	m.put("files", File{Path: f.Path, Mode: m.mode("files: "+f.Path, cmp.Or(f.Mode, "0644")), Content: text, From: f.From})
}

func (m *maker) unitFiles(u config.Unit) {
	if u.Content != "" {
		m.put("units", File{Path: path.Join(unitsDir, u.Name), Mode: 0o644, Content: u.Content})
	}
	for _, name := range keys(u.DropIns) {
		m.put("units", File{Path: path.Join(unitsDir, u.Name+".d", name), Mode: 0o644, Content: u.DropIns[name]})
	}
}

// patch applies p to a file that is already in the plan.
func (m *maker) patch(p config.Patch) {
	where := "patches: " + p.Path
	i := m.find(p.Path)
	if i < 0 {
		m.fail(problem(where, "role %s writes no such file: choose one of its YAML files, %s", m.plan.Role,
			strings.Join(m.yamlFiles(), ", ")))
		return
	}
	f := &m.plan.Files[i]
	if f.From != "" {
		m.fail(problem(where, "its content is read from %s when the plan is applied: change it there", f.From))
		return
	}
	text, err := applyPatch(f.Content, p.Patch)
	if err != nil {
		m.fail(problem(where, "%w", err))
		return
	}
	f.Content = text
	m.origins[p.Path] += " and from patches"
}

func (m *maker) yamlFiles() (names []string) {
	for _, f := range m.plan.Files {
		if isYAML(f.Path, f.Content) {
			names = append(names, f.Path)
		}
	}
	slices.Sort(names)
	return names
}

// units sets the start order: first the operator's mounts, swaps and slices, which the role's units may need; then the role's units in
// their order; then the operator's remaining units.
func (m *maker) units() {
	var first, units []Unit
	for _, u := range m.in.Role.Units {
		where := "role " + m.in.Role.Name + ": unit " + u.Name
		if !m.when(where, u.When) {
			continue
		}
		units = append(units, Unit{
			Name: u.Name, State: cmp.Or(u.State, Started), Enable: u.Enable, Reload: u.Reload, Exclusive: u.Exclusive,
			Inputs: m.inputs(m.globs(where, u.Inputs)),
		})
	}
	for _, u := range m.config.Units {
		unit := Unit{Name: u.Name, State: cmp.Or(u.State, Started)}
		// systemd cannot enable a unit without an [Install] section.
		unit.Enable = unit.State != Stopped && (u.Content == "" || strings.Contains("\n"+u.Content, "\n[Install]"))
		unit.Inputs = m.inputs([]string{path.Join(unitsDir, u.Name), path.Join(unitsDir, u.Name+".d", "*")})
		switch i := slices.IndexFunc(units, func(old Unit) bool { return old.Name == u.Name }); {
		case i >= 0: // naming a unit of the role adds drop-ins to it or changes its state; it keeps its place
			units[i].State = unit.State
			units[i].Inputs = slices.Compact(slices.Sorted(slices.Values(append(units[i].Inputs, unit.Inputs...))))
		case slices.Contains([]string{".mount", ".automount", ".swap", ".slice"}, path.Ext(u.Name)):
			first = append(first, unit)
		default:
			units = append(units, unit)
		}
	}
	m.plan.Units = slices.Concat(first, units)
}

// inputs returns the paths of the plan that the globs match.
func (m *maker) inputs(globs []string) (all []string) {
	if m.paths == nil {
		m.paths = m.plan.paths()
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

// paths returns the sorted paths that the plan writes.
func (p *Plan) paths() (all []string) {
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
				all = append(all, output{"authority " + a.Name, name, false})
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
