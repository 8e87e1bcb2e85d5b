package plan

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"text/template"

	"rekindle/roles"
)

// renderer renders a role's templates.
type renderer struct {
	data          *Data
	memo          *Memo
	partials      []roles.File
	parsed        *template.Template // the partials, parsed on first use
	roleAssets    map[string]bool    // assets of the role
	plannedAssets map[string]bool    // assets included in the plan
}

// file renders one file by its syntax.
func (r *renderer) file(f roles.File) (string, error) {
	switch f.Syntax {
	case roles.Plain:
		return f.Text, nil
	case roles.Percent:
		return r.percent(f.Source, f.Text)
	default:
		return r.template(f.Source, f.Text)
	}
}

// when evaluates a condition. An empty one is true.
func (r *renderer) when(where, text string) (bool, error) {
	if text == "" {
		return true, nil
	}
	out, err := r.template(where+" when", text)
	switch strings.TrimSpace(out) {
	case "true":
		return err == nil, err
	case "false", "":
		return false, err
	}
	return false, problem(where, "when: %q renders %q: write a condition that gives true or false", text, out)
}

// template renders text; source names it in errors.
func (r *renderer) template(source, text string) (string, error) {
	if err := r.parsePartials(); err != nil {
		return "", r.withPosition(err)
	}
	if !strings.Contains(text, "{{") {
		return text, nil
	}
	root, err := r.parse(source, text)
	if err != nil {
		return "", r.withPosition(err)
	}

	var out strings.Builder
	if err := root.Execute(&out, r.data); err != nil {
		return "", r.withPosition(err)
	}
	return out.String(), nil
}

// parse returns a template that can use the partials.
func (r *renderer) parse(source, text string) (*template.Template, error) {
	if remember(r.memo, text, func() bool { return needsOwnSet.MatchString(text) }) {
		set, err := r.parsed.Clone()
		if err != nil {
			return nil, err
		}
		return set.New(source).Funcs(template.FuncMap{"include": includeFunc(set)}).Parse(text)
	}

	parsed := remember(r.memo, templateKey{source, text}, func() parsedTemplate {
		alone, err := template.New(source).Funcs(r.functions()).Parse(text)
		if err != nil {
			return parsedTemplate{err: err}
		}
		return parsedTemplate{tree: alone.Tree}
	})
	root := r.parsed.New(source) // it has this renderer's functions, and stays out of the set
	root.Tree = parsed.tree
	return root, parsed.err
}

// needsOwnSet matches templates that need a private copy of the partials, because their definitions must stay local and may override a
// partial. All others share one set: cloning it for each of a thousand templates takes longer than rendering them.
var needsOwnSet = regexp.MustCompile(`\b(define|block|template)\b`)

// parsePartials parses the role's partials once.
func (r *renderer) parsePartials() error {
	if r.parsed != nil {
		return nil
	}
	set := template.New("").Option("missingkey=error").Funcs(r.functions())
	set.Funcs(template.FuncMap{"include": includeFunc(set)})
	for _, p := range r.partials {
		if _, err := set.New(p.Source).Parse(p.Text); err != nil {
			return err
		}
	}
	r.parsed = set
	return nil
}

// includeFunc returns the "include" function, which renders a template from set to a string.
func includeFunc(set *template.Template) func(name string, data any) (string, error) {
	return func(name string, data any) (string, error) {
		var out strings.Builder
		err := set.ExecuteTemplate(&out, name, data)
		return out.String(), err
	}
}

var (
	templateError = regexp.MustCompile(`^template: (.+?:\d+(?::\d+)?): (?s:(.*))$`)
	executing     = regexp.MustCompile(`^executing "[^"]*" at <((?s:.*?))>: ((?s:.*))$`)
	missingKey    = regexp.MustCompile(`^map has no entry for key "(.*)"$`)
)

// withPosition reformats a text/template error as "file:line:column: expression: message". For an undefined variable it lists the
// defined ones.
func (r *renderer) withPosition(err error) error {
	m := templateError.FindStringSubmatch(err.Error())
	if m == nil {
		return err
	}
	where, what := m[1], m[2]
	e := executing.FindStringSubmatch(what)
	if e == nil {
		return problem(where, "%s", what)
	}
	at, what := e[1], e[2]
	// An error in an included template has its own position, which is more useful.
	if inner := strings.LastIndex(what, "template: "); inner >= 0 && templateError.MatchString(what[inner:]) {
		return r.withPosition(errors.New(what[inner:]))
	}
	switch key := missingKey.FindStringSubmatch(what); {
	case key == nil:
		return problem(where, "%s: %s", at, what)
	case strings.Contains(at, ".Env"):
		return r.undefined(where, key[1])
	default:
		return problem(where, "%s: there is no %q", at, key[1])
	}
}

func (r *renderer) undefined(where, name string) error {
	return problem(where, "%s is not defined: set env.%s in the configuration, or use one of %s", name, name,
		strings.Join(keys(r.data.Env), ", "))
}

var percentName = regexp.MustCompile(`%%([A-Za-z_][A-Za-z0-9_]*)%%`)

// percent replaces %%NAME%% with the value of NAME in Env.
func (r *renderer) percent(source, text string) (string, error) {
	var errs []error
	lines := strings.SplitAfter(text, "\n")
	for i, line := range lines {
		lines[i] = percentName.ReplaceAllStringFunc(line, func(match string) string {
			name := strings.Trim(match, "%")
			value, ok := r.data.Env[name]
			if !ok {
				errs = append(errs, r.undefined(fmt.Sprintf("%s:%d", source, i+1), name))
			}
			return value
		})
	}
	return strings.Join(lines, ""), errors.Join(errs...)
}
