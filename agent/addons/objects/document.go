package objects

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

// document is one YAML or JSON document in a file.
type document struct {
	text []byte
	line int // number of the first line that is neither blank nor a comment
}

// split splits a file at lines that start with "---". YAML allows no such line within a document, not even in a block scalar.
func split(text []byte) (all []document) {
	var current document
	end := func() {
		if current.line > 0 {
			all = append(all, current)
		}
		current = document{}
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if isMarker(line) {
			end()
			line = line[len(marker):] // an object may start on the same line
		}
		if trimmed := bytes.TrimSpace(line); current.line == 0 && (len(trimmed) == 0 || trimmed[0] == '#') {
			continue
		}
		if current.line == 0 {
			current.line = number
		}
		current.text = append(current.text, line...)
	}
	end()
	return all
}

const marker = "---"

func isMarker(line []byte) bool {
	after, ok := bytes.CutPrefix(line, []byte(marker))
	return ok && (len(after) == 0 || bytes.ContainsRune([]byte(" \t\r\n"), rune(after[0])))
}

var yamlLine = regexp.MustCompile(`line (\d+): `)

// decode parses the document. Errors start with the line number in the file.
func (d document) decode() (content map[string]any, err error) {
	data := bytes.TrimSpace(d.text)
	if !json.Valid(data) { // JSON may be indented by tabs, which YAML refuses
		if data, err = yaml.YAMLToJSONStrict(d.text); err != nil {
			return nil, d.explain(err)
		}
	}
	var value any
	if err := utiljson.Unmarshal(data, &value); err != nil {
		return nil, fmt.Errorf("%d: %w", d.line, err)
	}
	switch value := value.(type) {
	case map[string]any:
		return value, nil
	case nil:
		return nil, nil
	}
	return nil, fmt.Errorf("%d: not an object but a %s", d.line, kindOf(value))
}

func kindOf(value any) string {
	if _, ok := value.([]any); ok {
		return "list: remove the dash before its first key, or make it the items of a List"
	}
	return "text"
}

// explain formats a YAML error as "line: message", with a hint for common mistakes.
func (d document) explain(err error) error {
	line, what := d.line, strings.TrimPrefix(err.Error(), "error converting YAML to JSON: ")
	if m := yamlLine.FindStringSubmatchIndex(what); m != nil {
		if n, errNumber := strconv.Atoi(what[m[2]:m[3]]); errNumber == nil {
			line += n - 1
		}
		what = strings.ReplaceAll(what[m[1]:], "\n", ";")
	}
	switch lines := bytes.Split(d.text, []byte("\n")); {
	case bytes.Contains(d.text, []byte("{{")):
		what += ": a template's name has to end in .tmpl"
	case line-d.line < len(lines) && bytes.HasPrefix(bytes.TrimLeft(lines[line-d.line], " "), []byte("\t")):
		what = "indented by a tab: YAML takes spaces only"
	}
	return fmt.Errorf("%d: %w", line, errors.New(what))
}
