package plan

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
)

// placeholder matches the %%NAME%% of older boot scripts. Shorter and lower-case names are other programs' syntax: %%Y%%m in a systemd
// unit, and %%host%% in Datadog's annotations.
var placeholder = regexp.MustCompile(`%%[A-Z][A-Z0-9_]{2,}%%`)

// KeepLine, anywhere in an add-on, keeps all its placeholders as text.
const KeepLine = "# rekindle/placeholders: keep"

// KeepsPlaceholders reports whether an add-on has the KeepLine.
func KeepsPlaceholders(text string) bool { return strings.Contains(text, KeepLine) }

// Addons renders the store's add-ons for one master.
type Addons struct{ m *maker }

// NewAddons derives the template data once for all files.
func NewAddons(in Input) Addons {
	m := newMaker(in)
	m.deriveData()
	if _, set := m.data.Env["VPC_ID"]; !set && m.data.Env != nil { // not in the nodes' environment, whose change restarts units
		m.data.Env["VPC_ID"] = cmp.Or(m.data.Instance.VPCID, "vpc-unknown")
	}
	return Addons{m}
}

// Render returns the text that a master applies: it renders a file whose name ends in .tmpl, and fills each placeholder that the
// environment defines. The others stay as they are, since earlier releases applied them so. Placeholders finds them.
func (a Addons) Render(name, text string) (string, error) {
	if strings.HasSuffix(name, ".tmpl") {
		err := errors.Join(a.m.errs...)
		if err == nil {
			text, err = a.m.render.template(name, text)
		}
		if err != nil {
			return "", err
		}
	}
	if !strings.Contains(text, "%%") || KeepsPlaceholders(text) {
		return text, nil
	}

	return placeholder.ReplaceAllStringFunc(text, func(match string) string {
		if value, defined := a.m.data.Env[strings.Trim(match, "%")]; defined {
			return value
		}
		return match
	}), nil
}

// Placeholders returns the name of each placeholder in text, with the first line that has it.
func Placeholders(text string) map[string]int {
	found, number := map[string]int{}, 0
	for line := range strings.Lines(text) {
		number++
		if !strings.Contains(line, "%%") {
			continue
		}
		for _, match := range placeholder.FindAllString(line, -1) {
			if name := strings.Trim(match, "%"); found[name] == 0 {
				found[name] = number
			}
		}
	}
	return found
}
