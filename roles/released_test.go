package roles

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/internal/released"
)

// The built-in roles of every release still exist, and so do the keys of role.yaml.
func TestReleasedRoles(t *testing.T) {
	entries, err := fs.ReadDir(Builtin(), ".")
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	released.Check(t, "role", names)

	// A manifest keeps these lists as YAML nodes, and decodes them later.
	type lists struct {
		Dirs        []Dir       `yaml:"dirs"`
		Assets      []Asset     `yaml:"assets"`
		Authorities []Authority `yaml:"authorities"`
		Certs       []Cert      `yaml:"certs"`
		Files       []File      `yaml:"files"`
		Units       []Unit      `yaml:"units"`
	}
	keys := slices.Concat(released.Fields[manifest]("yaml"), released.Fields[lists]("yaml"))
	for i := range keys {
		keys[i], _, _ = strings.Cut(keys[i], " ") // some keys decode from several types
	}
	released.Check(t, "role.yaml key", keys)
}

// The files and named templates of every release's roles still exist. Overlays replace a file by
// its path, and include a template by its name.
func TestReleasedTemplates(t *testing.T) {
	var files, names []string
	define := regexp.MustCompile(`\{\{-? *define "([^"]+)"`)
	err := fs.WalkDir(Builtin(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if strings.Contains(path, "/rootfs/") {
			files = append(files, strings.TrimSuffix(path, ".tmpl"))
		}

		text, err := fs.ReadFile(Builtin(), path)
		for _, m := range define.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	released.Check(t, "role file", files)
	released.Check(t, "named template", names)
}
