package check

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/operator/directory"
	"rekindle/roles"
)

// definition matches the beginning of a named template, and captures the name.
var definition = regexp.MustCompile("\\{\\{-?\\s*define\\s+[\"`]([^\"`]+)[\"`]")

// unusedPartials warns of each partial in the directory that defines nothing for which a template asks.
func (c *checker) unusedPartials() {
	if c.Roles == nil {
		return
	}
	partials, _ := fs.Glob(c.Roles, "*/partials/*.tmpl") // the pattern is valid
	if len(partials) == 0 {
		return
	}
	uses := definition.ReplaceAllString(templatesOf(roles.Builtin())+templatesOf(c.Roles)+c.ownTemplates(), "")

	for _, name := range partials {
		text, _ := fs.ReadFile(c.Roles, name) // nodes reports a broken role
		isAskedFor := slices.ContainsFunc(definition.FindAllStringSubmatch(string(text), -1), func(defined []string) bool {
			return strings.Contains(uses, `"`+defined[1]+`"`) || strings.Contains(uses, "`"+defined[1]+"`")
		})
		if !isAskedFor {
			c.add(Finding{Problem: config.Problem{File: c.Place(path.Join(directory.RolesDir, name)), Warning: true,
				Message: "has no effect: it defines nothing that a template uses",
				Remedy:  `write {{ define "NAME" }} here, and {{ template "NAME" . }} in a file that ends in .tmpl`}})
		}
	}
}

// ownTemplates joins the templates outside of the roles: add-ons, and files in cluster.yaml.
func (c *checker) ownTemplates() string {
	var all strings.Builder
	for _, name := range append(c.Addons(), directory.ClusterFile) {
		if path.Ext(name) == ".tmpl" || name == directory.ClusterFile {
			text, _ := c.ReadFile(name) // other checks report the error
			all.Write(text)
		}
	}
	return all.String()
}

// templatesOf joins all texts of some roles that may use a partial.
func templatesOf(layer fs.FS) string {
	var all strings.Builder
	_ = fs.WalkDir(layer, ".", func(name string, _ fs.DirEntry, _ error) error { // nodes reports a broken role
		if path.Ext(name) == ".tmpl" || path.Base(name) == "role.yaml" {
			text, _ := fs.ReadFile(layer, name)
			all.Write(text)
		}
		return nil
	})
	return all.String()
}
