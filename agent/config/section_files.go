package config

import (
	"slices"
	"strconv"
	"strings"
	"text/template/parse"
)

// filePath validates the path of a file on the node.
func (v *validator) filePath(path, text string) bool {
	switch {
	case text == "":
		v.bad(path, "no path", "write the absolute path of a file")
	case text[0] != '/':
		v.bad(path, "a relative path: "+quote(text), "write it from the root: /"+clip(text, 60))
	case slices.Contains(strings.Split(text, "/"), ".."):
		v.bad(path, "a path with ..: "+quote(text), "write it without")
	case strings.HasSuffix(text, "/"):
		v.bad(path, "a directory: "+quote(text), "write the path of a file")
	case !absolute(text):
		v.bad(path, "not a clean path: "+quote(text), "write it without empty or . elements")
	case slices.Contains([]string{"proc", "sys", "dev"}, strings.SplitN(text, "/", 3)[1]):
		v.bad(path, quote(text)+" is not on a disk", "use sysctls, modules or a unit")
	default:
		return true
	}
	return false
}

func (v *validator) files() {
	c := v.config
	for i, f := range c.Files {
		path := at("files", i)
		v.filePath(path+".path", f.Path)
		if n, err := strconv.ParseUint(f.Mode, 8, 32); err == nil && n&0o002 != 0 {
			v.warn(path+".mode", "everybody on the node may write this file", `write "0644" or less`)
		}
		switch {
		case f.Content != "" && f.From != "":
			v.bad(path+".from", "content and from are mutually exclusive", "remove one of them")
		case f.Content == "" && f.From == "" && (!v.isSet(path+".content") || v.origins[path+".content"].null):
			v.bad(path, "a file without content", `set content (content: "" for an empty file) or from`)
		case f.From != "" && f.Template:
			v.bad(path+".template", "a file read with from cannot be a template", "remove template, or set content")
		case f.Template:
			v.template(path+".content", f.Content)
		}
	}
	unique(v, "files", c.Files, func(f File) string { return f.Path }, ".path")
	for i, p := range c.Patches {
		v.patch(at("patches", i), p)
	}
	for name, pod := range c.StaticPods {
		if pod["kind"] != "Pod" || pod["apiVersion"] != "v1" {
			v.bad(join("staticPods", name), "not a pod", "begin it with apiVersion: v1 and kind: Pod")
		}
	}
}

// template checks syntax only. The available names are not known until the plan is made.
func (v *validator) template(path, text string) {
	t := parse.New("content")
	t.Mode = parse.SkipFuncCheck
	if _, err := t.Parse(text, "", "", map[string]*parse.Tree{}); err != nil {
		v.bad(path, strings.TrimPrefix(err.Error(), "template: "), "correct the template, or remove `template: true`")
	}
}
