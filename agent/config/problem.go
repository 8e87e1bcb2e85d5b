package config

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"rekindle/internal/secret"
)

// Problem is one mistake in one layer, with what to do about it.
type Problem struct {
	File string
	// Line and Column are 1-based, Column in characters. Both are 0 if the problem is a missing value.
	Line, Column int
	// Path is the field, "kubernetes.serviceCIDRs[1]"; empty when the mistake is not in a field.
	Path    string
	Message string
	Remedy  string
	// Warning marks a setting that works but is probably unintended.
	Warning bool

	source string // the line of the file, for the caret
}

// String returns `file:line:col: path: message (remedy)`. Warnings have "warning: " before the path.
func (p Problem) String() string {
	var b strings.Builder
	b.WriteString(p.File)
	if p.Line > 0 {
		fmt.Fprintf(&b, ":%d:%d", p.Line, p.Column)
	}
	if b.Len() > 0 {
		b.WriteString(": ")
	}
	if p.Warning {
		b.WriteString("warning: ")
	}
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	b.WriteString(p.Message)
	if p.Remedy != "" {
		b.WriteString(" (" + p.Remedy + ")")
	}
	return b.String()
}

// Caret returns the source line with a caret under the column, indented for printing under String. It is empty when
// the line is not known or must not be shown, as for a secret.
func (p Problem) Caret() string {
	if p.source == "" {
		return ""
	}
	// Keep tabs, so that the caret lines up at any tab width.
	pad := []rune(p.source)
	pad = pad[:min(max(p.Column-1, 0), len(pad))]
	for i, r := range pad {
		if r != '\t' {
			pad[i] = ' '
		}
	}
	return "    " + p.source + "\n    " + string(pad) + "^\n"
}

// Problems are mistakes and warnings, sorted by position. As an error it prints one line for each.
type Problems []Problem

// maxShown limits how many problems Error prints, to avoid flooding the console log.
const maxShown = 100

func (ps Problems) Error() string {
	lines := make([]string, 0, min(len(ps), maxShown+1))
	for i, p := range ps {
		if i == maxShown {
			lines = append(lines, fmt.Sprintf("and %d more", len(ps)-maxShown))
			break
		}
		lines = append(lines, p.String())
	}
	return strings.Join(lines, "\n")
}

// Print writes all problems, each with its source line and a caret when source is set.
func (ps Problems) Print(w io.Writer, source bool) error {
	var b strings.Builder
	for _, p := range ps {
		b.WriteString(p.String() + "\n")
		if source {
			b.WriteString(p.Caret())
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Errors returns the problems that make the configuration unusable.
func (ps Problems) Errors() Problems { return ps.only(false) }

// Warnings returns the problems that are only warnings.
func (ps Problems) Warnings() Problems { return ps.only(true) }

// Err returns the errors, or nil if there are none. It ignores warnings.
func (ps Problems) Err() error {
	if e := ps.Errors(); len(e) > 0 {
		return e
	}
	return nil
}

func (ps Problems) only(warning bool) Problems {
	var out Problems
	for _, p := range ps {
		if p.Warning == warning {
			out = append(out, p)
		}
	}
	return out
}

// sorted orders by position and drops the duplicates caused by aliases and multiple layers.
func (ps Problems) sorted() Problems {
	slices.SortStableFunc(ps, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column),
			cmp.Compare(a.Path, b.Path), cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(ps)
}

// source is the text of one layer and its position in the operator's file.
type source struct {
	file      string
	skip      int // lines of the file before the text
	lines     []string
	hasSecret bool // it contains a secret, so no line is shown

	parts []*source // in place of lines: the files that Include has merged, whose lines are counted on
}

func newSource(l Layer) *source {
	if l.lines != nil {
		return l.lines
	}
	s := &source{file: cmp.Or(l.file, l.Name), skip: l.skip}
	text := strings.ReplaceAll(string(l.Data), "\r\n", "\n")
	s.hasSecret = secret.KeyIn(text) != ""
	// Count a lone carriage return as a line break, as YAML does.
	s.lines = strings.Split(strings.ReplaceAll(text, "\r", "\n"), "\n")
	return s
}

// at completes a problem with the position (counted in the text) and the source line. A line that may have a secret is not shown, and
// the problem's texts do not repeat the secret.
func (s *source) at(line, column int, p Problem) Problem {
	p.File = s.file
	if line <= 0 {
		return p
	}
	for _, part := range s.parts {
		if line <= len(part.lines) {
			return part.at(line, column, p)
		}
		line -= len(part.lines)
	}
	p.Line, p.Column = line+s.skip, max(column, 1)
	if line > len(s.lines) {
		return p
	}

	text := s.lines[line-1]
	secrets := secret.In(text)
	for _, value := range secrets {
		value = strings.TrimLeft(value, "*&!") // the parser takes these for an alias, an anchor and a tag, and repeats the name
		if end := strings.IndexAny(value, ",]} "); end >= 0 {
			value = value[:end]
		}
		if value = strings.TrimSuffix(truncate(value, 39), "..."); len(value) >= shortestMasked {
			p.Message, p.Remedy = strings.ReplaceAll(p.Message, value, secret.Hidden), strings.ReplaceAll(p.Remedy, value, secret.Hidden)
		}
	}
	switch {
	case len(secrets) == 0 && mayHaveSecret(text):
		p.Message = quotedText.compiled().ReplaceAllString(p.Message, "got text")
	case len(secrets) == 0 && !s.hasSecret:
		p.source = truncate(text, 160)
	}
	return p
}

// shortestMasked is the length from which a secret is masked in a message. Shorter ones would match the message's own words.
const shortestMasked = 4

var quotedText = lazyRegexp(`got the text ".*"`)

var login = lazyRegexp(`(?i)://[^/\s:]*:.+@|(url|proxy)["']?: *\S+:.+@`) // in a URL, also one that is mistyped

// mayHaveSecret reports whether a line has a secret's name, a login or a private file's content. The line has a mistake, so its value may have any form.
func mayHaveSecret(line string) bool {
	return slices.ContainsFunc(strings.FieldsFunc(line, func(r rune) bool { return strings.ContainsRune(":={[, ", r) }), secret.IsVariable) ||
		login.MatchString(line) || strings.Contains(line, "content:") && strings.Contains(line, `0"`)
}

// truncate shortens text that goes into a message.
func truncate(text string, limit int) string {
	if utf8.RuneCountInString(text) <= limit {
		return text
	}
	return string([]rune(text)[:limit]) + "..."
}

// quote shortens and quotes text for an error message. It redacts secrets.
func quote(text string) string {
	if len(secret.In(text)) > 0 || login.MatchString(text) {
		return "(a secret)"
	}
	return strconv.Quote(truncate(text, 60))
}
