package plan

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	"sigs.k8s.io/yaml"

	"rekindle/agent/config"
	"rekindle/roles"
)

// addOperatorConfig adds the configuration's files, static pods, units and containerd settings to the role's, then applies patches.
func (m *maker) addOperatorConfig() {
	m.containerd()
	m.extendComponents()
	m.etcdInFIPSMode()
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

func (m *maker) staticPod(name string, pod map[string]any) {
	file := path.Join(manifestsDir, name+".yaml")
	if m.find(file) >= 0 {
		m.fail(problem("staticPods."+name, "the role already has %s: patch it, or choose another name", file))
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
	if i < 0 && roles.BuiltinHas(p.Path) {
		return // all roles share cluster.yaml, and this patch is for another one
	}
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

// applyPatch changes a YAML document by a JSON merge patch (a mapping, RFC 7386) or a JSON patch (a list, RFC 6902).
func applyPatch(document string, patch any) (string, error) {
	doc, err := yaml.YAMLToJSON([]byte(document))
	if err != nil {
		return "", fmt.Errorf("the file is not a YAML document: %w", err)
	}
	if len(doc) == 0 || doc[0] != '{' {
		return "", errors.New("the file is not a YAML mapping: give the whole file under files instead")
	}
	change, err := json.Marshal(patch)
	if err != nil {
		return "", err
	}
	switch patch.(type) {
	case map[string]any:
		doc, err = jsonpatch.MergePatch(doc, change)
	case []any:
		var ops jsonpatch.Patch
		if ops, err = jsonpatch.DecodePatch(change); err == nil {
			doc, err = ops.Apply(doc)
		}
	default:
		return "", fmt.Errorf("a %T is not a patch: give a mapping (merge patch) or a list of operations (JSON patch)", patch)
	}
	if err != nil {
		return "", fmt.Errorf("%w: compare it with the file that `rekindle plan` prints", err)
	}
	out, err := yaml.JSONToYAML(doc)
	return string(out), err
}

// isYAML reports whether a file is a YAML mapping that a patch can change.
func isYAML(name, content string) bool {
	switch path.Ext(name) {
	case ".yaml", ".yml":
		return true
	case ".conf":
		return strings.HasPrefix(content, "apiVersion:")
	}
	return false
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
