package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template/parse"
)

// File is an operator-provided file. Exactly one of Content and From is set.
type File struct {
	// Path is the file's absolute path, without `..`. Required and unique.
	Path string `yaml:"path"`
	// Mode is the file's permissions, in octal and quoted. When absent, it is `"0644"`.
	Mode string `yaml:"mode,omitempty" is:"mode"`
	// Content is the file's text. Exactly one of `content` and `from` is required.
	Content string `yaml:"content,omitempty"`
	// Template renders `content` as a Go template, like the files of a role.
	Template bool `yaml:"template,omitempty"`
	// From is where the agent reads the content when it applies the plan, so that a secret never enters the plan.
	From Ref `yaml:"from,omitempty"`
}

// Patch is a JSON merge patch (RFC 7386, a mapping) or a JSON patch (RFC 6902, a list) for a rendered YAML file.
type Patch struct {
	// Path is the file to change. A role ignores the patch of a file that only other built-in roles write. Required.
	Path string `yaml:"path"`
	// Patch is a mapping (JSON merge patch, RFC 7386) or a list of operations (JSON patch, RFC 6902). Required.
	Patch any `yaml:"patch"`
}

// Unit is an extra systemd unit.
type Unit struct {
	// Name is the unit's name with its suffix, such as `hello.service`. Required and unique.
	Name string `yaml:"name" is:"unit"`
	// Content is the unit file. When absent, the machine's image must have the unit.
	Content string `yaml:"content,omitempty"`
	// DropIns are the unit's drop-ins, by file name such as `10-limits.conf`.
	DropIns map[string]string `yaml:"dropIns,omitempty" keys:"drop-in"`
	// State is the state that the unit should have. When absent, it is `started`.
	State string `yaml:"state,omitempty" oneof:"started enabled stopped"`
}

// filePath validates the path of a file on the node.
func (v *validator) filePath(path, text string) {
	switch {
	case text == "":
		v.fail(path, "no path", "write the absolute path of a file")
	case text[0] != '/':
		v.fail(path, "a relative path: "+quote(text), "write it from the root: /"+truncate(text, 60))
	case slices.Contains(strings.Split(text, "/"), ".."):
		v.fail(path, "a path with ..: "+quote(text), "remove the .. elements")
	case strings.HasSuffix(text, "/"):
		v.fail(path, "a directory: "+quote(text), "write the path of a file")
	case !isCleanAbsolute(text):
		v.fail(path, "not a clean path: "+quote(text), "write it without empty or . elements")
	case slices.Contains([]string{"proc", "sys", "dev"}, strings.SplitN(text, "/", 3)[1]):
		v.fail(path, quote(text)+" is in a kernel file system", "use sysctls, modules or a unit")
	}
}

func (v *validator) files() {
	c := v.config
	for i, f := range c.Files {
		path := itemPath("files", i)
		v.filePath(path+".path", f.Path)
		if n, err := strconv.ParseUint(f.Mode, 8, 32); err == nil && n&0o002 != 0 {
			v.warn(path+".mode", "the file is world-writable", `write "0644" or less`)
		}
		switch {
		case f.Content != "" && f.From != "":
			v.fail(path+".from", "content and from are mutually exclusive", "remove one of them")
		case f.Content == "" && f.From == "" && (!v.isSet(path+".content") || v.origins[path+".content"].null):
			v.fail(path, "a file without content", `set content (content: "" for an empty file) or from`)
		case f.From != "" && f.Template:
			v.fail(path+".template", "a file read with from cannot be a template", "remove template, or set content")
		case f.Template:
			v.template(path+".content", f.Content)
		}
	}
	uniqueBy(v, "files", c.Files, func(f File) string { return f.Path }, ".path")
	for i, p := range c.Patches {
		v.patch(itemPath("patches", i), p)
	}
	for name, pod := range c.StaticPods {
		if pod["kind"] != "Pod" || pod["apiVersion"] != "v1" {
			v.fail(childPath("staticPods", name), "not a pod", "begin it with apiVersion: v1 and kind: Pod")
		}
	}
}

// template checks syntax only. The available names are not known until the plan is made.
func (v *validator) template(path, text string) {
	t := parse.New("content")
	t.Mode = parse.SkipFuncCheck
	if _, err := t.Parse(text, "", "", map[string]*parse.Tree{}); err != nil {
		v.fail(path, strings.TrimPrefix(err.Error(), "template: "), "correct the template, or remove `template: true`")
	}
}

func (v *validator) patch(path string, p Patch) {
	const remedy = "write a mapping (JSON merge patch) or a list of operations (JSON patch)"
	v.filePath(path+".path", p.Path)
	switch body := p.Patch.(type) {
	case nil:
		v.fail(path+".patch", "no patch", remedy)
	case map[string]any:
	case []any:
		for i, item := range body {
			v.operation(itemPath(path+".patch", i), item)
		}
	default:
		v.fail(path+".patch", "neither a mapping nor a list", remedy)
	}
}

func (v *validator) operation(path string, item any) {
	op, ok := item.(map[string]any)
	if !ok {
		v.fail(path, "not an operation", "write {op: replace, path: /spec/hostNetwork, value: true}")
		return
	}
	verb, _ := op["op"].(string)
	where, isText := op["path"].(string)
	needs := map[string]string{"add": "value", "replace": "value", "test": "value", "move": "from", "copy": "from", "remove": ""}
	need, known := needs[verb]
	switch _, has := op[need]; {
	case !known:
		v.fail(path+".op", fmt.Sprintf("unknown operation %v", truncate(fmt.Sprint(op["op"]), 40)), "write add, remove, replace, move, copy or test")
	case !isText || where != "" && where[0] != '/':
		v.fail(path+".path", "not a JSON pointer", "write it like /spec/containers/0/image")
	case need != "" && !has:
		v.fail(path, "the operation "+verb+" without "+need, "set "+need)
	}
}

var unitName = lazyRegexp(`^[A-Za-z0-9:_.\\-]+(@[A-Za-z0-9:_.\\-]*)?\.(service|socket|timer|mount|automount|swap|path|target|slice)$`)

func (v *validator) units() {
	c := v.config
	for i, u := range c.Units {
		path := itemPath("units", i)
		if u.Name == "" {
			v.fail(path+".name", "a unit without a name", "write it with its suffix, for instance x.service")
		}
		v.unitFile(path+".content", u.Content)
		for name, text := range u.DropIns {
			v.unitFile(childPath(path+".dropIns", name), text)
		}
	}
	uniqueBy(v, "units", c.Units, func(u Unit) string { return u.Name }, ".name")
	for name, value := range c.Sysctls {
		if path := childPath("sysctls", name); v.singleLine(path, value) && strings.TrimSpace(value) == "" {
			v.fail(path, "no value", "write one, or null to keep the role's value")
		}
	}
	v.unique("modules", c.Modules)
}

// unitFile checks that a unit file begins with a section header. systemd ignores earlier lines and warns only in the journal.
func (v *validator) unitFile(path, text string) {
	for line := range strings.Lines(text) {
		switch t := strings.TrimSpace(line); {
		case t == "", t[0] == '#', t[0] == ';':
		case t[0] == '[' && t[len(t)-1] == ']':
			return
		default:
			v.fail(path, "a line before the first section: "+quote(t), "begin with [Unit] or [Service]")
			return
		}
	}
}
