package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config/pasted"
)

// maxLayer is the size limit of one decoded layer.
const maxLayer = 1 << 20

// parse reads exactly one YAML document. It returns nil for an empty one.
func (s *source) parse(data []byte) (*yaml.Node, Problems) {
	if len(data) > maxLayer {
		return nil, Problems{s.at(0, 0, Problem{Message: "larger than 1 MiB",
			Remedy: "move large files to roles/ROLE/rootfs/ in the cluster's directory"})}
	}
	data, bad := s.text(data)
	if bad != nil {
		return nil, Problems{*bad}
	}
	if json.Valid(data) {
		data = decodeSurrogates(data)
	}
	loader, err := yaml.NewLoader(bytes.NewReader(data))
	if err != nil {
		return nil, Problems{s.syntax(err)}
	}
	var doc, second yaml.Node
	switch err := loader.Load(&doc); {
	case errors.Is(err, io.EOF):
		return nil, nil
	case err != nil:
		return nil, Problems{s.syntax(err)}
	}
	switch err := loader.Load(&second); {
	case errors.Is(err, io.EOF):
	case err != nil:
		return nil, Problems{s.syntax(err)}
	default:
		return nil, Problems{s.at(second.Line, second.Column, Problem{Message: "a second YAML document begins",
			Remedy: "keep one document; several parts can be merged as parts of a MIME multipart"})}
	}
	if len(doc.Content) == 0 || doc.Content[0].ShortTag() == "!!null" {
		return nil, nil
	}
	return doc.Content[0], nil
}

var surrogatePair = lazyRegexp(`\\\\|\\u[dD][89abAB]..\\u[dD][c-fC-F]..`)

// decodeSurrogates replaces JSON's escaped UTF-16 surrogate pairs, which YAML does not support, with the characters they encode. It skips
// escaped backslashes.
func decodeSurrogates(data []byte) []byte {
	return surrogatePair.compiled().ReplaceAllFunc(data, func(found []byte) []byte {
		var text string
		if len(found) < 12 || json.Unmarshal([]byte(`"`+string(found)+`"`), &text) != nil {
			return found
		}
		return []byte(text)
	})
}

// syntax turns the parser's first error into a problem with a remedy.
func (s *source) syntax(err error) Problem {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		return s.at(0, 0, Problem{Message: "not YAML: " + err.Error(), Remedy: "correct the syntax"})
	}
	if line := pasted.NoBreakSpace(s.lines, e.Mark.Line); line > 0 {
		return s.at(line, 1, Problem{Message: pasted.Message, Remedy: pasted.Remedy})
	}
	p := Problem{Message: "not YAML: " + e.Message, Remedy: "check the indentation and the quotes of this line and the one before"}
	if e.ContextMsg != "" {
		p.Message += " " + e.ContextMsg
	}
	line, column := e.Mark.Line, e.Mark.Column
	// At the end of the stream, the start of the unclosed construct is the more useful position.
	if e.ContextMark.Line > 0 && line >= len(s.lines) {
		line, column = e.ContextMark.Line, e.ContextMark.Column
	}
	text := ""
	if line > 0 && line <= len(s.lines) {
		text = s.lines[line-1]
	}
	switch first := strings.TrimLeft(text, " "); {
	case strings.HasPrefix(first, "\t"):
		p.Message, p.Remedy = "a tab indents the line", "indent with spaces"
	case strings.HasPrefix(first, "%"):
		p.Remedy = "remove the line"
	case strings.Contains(e.Message, "mapping values are not allowed"):
		p.Remedy = "quote the value when it contains a colon and a space, or correct the indentation"
	case strings.Contains(e.Message, "cannot start any token"):
		p.Remedy = "quote the value"
	case strings.Contains(e.Message, "unknown anchor"):
		p.Remedy = "define the anchor before it is used, or quote the value"
	}
	return s.at(line, column, p)
}

var utf8BOM = []byte("\xef\xbb\xbf")

// text checks that data is UTF-8 text without control characters, and drops a byte order mark.
func (s *source) text(data []byte) ([]byte, *Problem) {
	data = bytes.TrimPrefix(data, utf8BOM)
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		bad := ""
		switch {
		case r == utf8.RuneError && size == 1:
			bad = "not UTF-8"
		case r < ' ' && r != '\n' && r != '\r' && r != '\t', r == 0x7f:
			bad = "control character"
		}
		if bad != "" {
			line, column := position(data, i)
			p := s.at(line, column, Problem{Message: fmt.Sprintf("%s (byte 0x%02x)", bad, data[i]),
				Remedy: "save the file as UTF-8 text; compressed user-data must be gzip"})
			p.source = ""
			return nil, &p
		}
		i += size
	}
	return data, nil
}

// position returns the 1-based line and column of a byte offset.
func position(data []byte, offset int) (line, column int) {
	before := data[:offset]
	line = bytes.Count(before, []byte("\n")) + 1
	return line, utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
}
