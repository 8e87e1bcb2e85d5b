package check

import (
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/plan"
)

var namespaceLine = regexp.MustCompile(`(?mi)^#\s*rekindle/namespace\s*:(.*)`)

// misread reports where masters read a rendered add-on differently than its author would expect.
func (c *checker) misread(name, raw string, hasObjects bool) {
	text := string(objects.ToUTF8([]byte(raw)))
	report := func(line int, p config.Problem) {
		p.File, p.Line, p.Column = c.Place(name), line, 1
		c.add(Finding{Problem: p})
	}

	if strings.Contains(strings.TrimSpace(text), "\r") && !strings.Contains(text, "\n") {
		report(1, config.Problem{Message: "its lines end in CR alone, so masters see at most its first object",
			Remedy: "save it with LF or CRLF", Warning: hasObjects})
	}
	var at []int
	if strings.Contains(strings.ToLower(text), "rekindle/namespace") { // the expression is slow
		at = namespaceLine.FindStringSubmatchIndex(text)
	}
	if at != nil {
		line := 1 + strings.Count(text[:at[0]], "\n")
		switch namespace := strings.TrimSpace(text[at[2]:at[3]]); {
		case !strings.HasPrefix(text, objects.NamespaceLine):
			report(line, config.Problem{Message: "this namespace is ignored, so objects without one go to default",
				Remedy:  "make `" + objects.NamespaceLine + "NAME` the file's first line; objects that are published already are then deleted and created again",
				Warning: true})
		case namespace != "" && len(validation.IsDNS1123Label(namespace)) > 0:
			report(line, config.Problem{Message: "`" + namespace + "` is no namespace", Remedy: "end the line after the name"})
		}
	}

	if plan.KeepsPlaceholders(text) {
		return
	}
	left := c.unfilled(text)
	for _, variable := range slices.Sorted(maps.Keys(left)) {
		p := config.Problem{Message: "%%" + variable + "%% has no value, and stays as it is", Warning: true,
			Remedy: "set env." + variable + "; if all such names here are another program's, add the line `" + plan.KeepLine + "`"}
		if !strings.Contains(raw, variable) {
			p.Message, p.Remedy = "%%"+variable+"%% is not filled in, because the file is UTF-16", "save it as UTF-8"
		}
		report(left[variable], p)
	}
}

// unfilled returns the placeholders in a text, with their lines. A variable whose value is its own placeholder keeps that as text.
func (c *checker) unfilled(text string) map[string]int {
	left := plan.Placeholders(text)
	if len(left) > 0 {
		env := c.Config("master", "").Readable.Env
		maps.DeleteFunc(left, func(name string, _ int) bool { return strings.Contains(env[name], "%%") })
	}
	return left
}

// encodedPlaceholders warns of the placeholders in a Secret's data. text is the Secret's file.
func (c *checker) encodedPlaceholders(o objects.Object, text string) {
	if o.GetKind() != "Secret" {
		return
	}

	var names []string
	data, _, _ := unstructured.NestedStringMap(o.Object, "data")
	for _, value := range data {
		plain, _ := base64.StdEncoding.DecodeString(value) // the API server reports the error
		names = slices.AppendSeq(names, maps.Keys(plan.Placeholders(string(plain))))
	}
	if len(names) == 0 || plan.KeepsPlaceholders(text) {
		return
	}

	slices.Sort(names)
	for _, variable := range names {
		c.add(Finding{Problem: config.Problem{File: o.File, Line: o.Line, Column: 1, Warning: true,
			Message: o.String() + ": %%" + variable + "%% is not filled in, because it is in base64",
			Remedy:  "write the value itself, or use stringData"}})
	}
}
