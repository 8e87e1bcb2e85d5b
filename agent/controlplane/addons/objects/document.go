package objects

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"rekindle/agent/config/pasted"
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
			all = append(all, current.values()...)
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

// values splits a document that consists of several JSON objects, as `jq '.items[]'` prints them. It returns any other one as it is.
func (d document) values() (all []document) {
	if !bytes.HasPrefix(bytes.TrimSpace(d.text), []byte("{")) {
		return []document{d}
	}

	decoder, line, start := json.NewDecoder(bytes.NewReader(d.text)), d.line, 0
	for {
		var value json.RawMessage
		err := decoder.Decode(&value)
		rest := bytes.TrimLeft(d.text[start:], " \t\r\n")
		line += bytes.Count(d.text[start:len(d.text)-len(rest)], []byte("\n"))
		switch {
		case errors.Is(err, io.EOF):
			return all
		case err != nil && len(all) == 0: // YAML in flow style
			return []document{d}
		case err != nil:
			return append(all, document{text: rest, line: line})
		}

		all = append(all, document{text: value, line: line})
		line, start = line+bytes.Count(value, []byte("\n")), int(decoder.InputOffset())
	}
}

// ToUTF8 removes a byte order mark, and converts UTF-16, which Windows PowerShell writes for `>`.
func ToUTF8(text []byte) []byte {
	var order binary.ByteOrder
	switch {
	case len(text)%2 == 0 && bytes.HasPrefix(text, []byte("\xff\xfe")):
		order = binary.LittleEndian
	case len(text)%2 == 0 && bytes.HasPrefix(text, []byte("\xfe\xff")):
		order = binary.BigEndian
	default:
		return bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))
	}

	units := make([]uint16, 0, len(text)/2)
	for pair := range slices.Chunk(text[2:], 2) {
		units = append(units, order.Uint16(pair))
	}
	return []byte(string(utf16.Decode(units)))
}

// repeatedType matches the error for two objects without "---" between them. kubectl would lose the first one.
var repeatedType = regexp.MustCompile(`key "(apiVersion|kind)" already set`)

// toJSON converts YAML. As with kubectl, a key may override a merge key's or an earlier one, which some charts rely on.
func toJSON(text []byte) ([]byte, error) {
	data, err := yaml.YAMLToJSONStrict(text)
	if err != nil && strings.Contains(err.Error(), "already set in map") && !repeatedType.MatchString(err.Error()) {
		return yaml.YAMLToJSON(text)
	}
	return data, err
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
		if data, err = toJSON(d.text); err != nil {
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
	if n := pasted.NoBreakSpace(strings.Split(string(d.text), "\n"), line-d.line+1); n > 0 {
		return fmt.Errorf("%d: %s: %s", d.line+n-1, pasted.Message, pasted.Remedy)
	}
	switch lines := bytes.Split(d.text, []byte("\n")); {
	case bytes.Contains(d.text, []byte("{{")):
		what += ": a template's name has to end in .tmpl"
	case line-d.line < len(lines) && bytes.HasPrefix(bytes.TrimLeft(lines[line-d.line], " "), []byte("\t")):
		what = "indented by a tab: YAML takes spaces only"
	}
	return fmt.Errorf("%d: %w", line, errors.New(what))
}
