package config

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
)

// Kind is the outer form of user-data.
type Kind string

// The forms of user-data.
const (
	KindNone   Kind = "none"   // empty, or nothing but comments
	KindYAML   Kind = "yaml"   // one document
	KindMIME   Kind = "mime"   // parts of type application/vnd.rekindle+yaml
	KindEnv    Kind = "env"    // KEY=VALUE lines
	KindScript Kind = "script" // for cloud-init; configuration may come through `rekindle up`
)

// maxUserData is EC2's limit for user-data, before base64.
const maxUserData = 16384

// UserData splits user-data into layers, lowest first, and returns its form. The first matching rule determines the form:
//
//  1. nothing but white space: none
//  2. gzip's magic bytes: decompressed, then again from 1
//  3. `#!`, `#cloud-config` and cloud-init's other first lines: script
//  4. header lines with MIME-Version or Content-Type before the first empty line, or a boundary line first: mime
//  5. nothing but base64's alphabet: decoded, then again from 1
//  6. the first non-comment line is NAME=VALUE: env
//  7. the first non-comment line begins a YAML mapping: yaml
//
// Anything else is an error. Problems may hold only warnings. Readable layers are returned even if others have errors, so that all
// mistakes can be reported together.
func UserData(data []byte) ([]Layer, Kind, Problems) { return Read("user-data", data) }

// Read is like UserData, but uses name in messages, for instance for a file or standard input.
func Read(name string, data []byte) ([]Layer, Kind, Problems) {
	r := userDataReader{file: name}
	if len(data) > maxUserData && filepath.Base(name) != "cluster.yaml" {
		r.problems = append(r.problems, Problem{File: name, Warning: true,
			Message: fmt.Sprintf("%d bytes; EC2 accepts at most %d", len(data), maxUserData),
			Remedy:  "move what all nodes share into cluster.yaml in the store, and large files into objects named with `from:`; gzip helps too"})
	}
	layers, kind := r.read(Layer{Name: name, Data: data, file: name})
	return layers, kind, r.problems.sorted()
}

// userDataReader collects problems over the nested forms.
type userDataReader struct {
	file     string
	problems Problems
	parts    int // numbers the parts across nesting, in order of appearance
}

func (r *userDataReader) fail(l Layer, line, column int, message, remedy string) {
	r.problems = append(r.problems, newSource(l).at(line, column, Problem{Message: message, Remedy: remedy}))
}

// read unwraps the nested forms of l and returns the layers inside.
func (r *userDataReader) read(l Layer) ([]Layer, Kind) {
	l, ok := r.unwrap(l)
	if !ok {
		return nil, KindNone
	}
	if !bytes.Contains(l.Data, []byte("\n")) { // lines that end in CR alone: a comment in the first would hide all others
		l.Data = bytes.ReplaceAll(l.Data, []byte("\r"), []byte("\n"))
	}
	if late := bytes.TrimLeft(l.Data, " \t\r\n"); len(late) < len(l.Data) && detect(late) == KindScript {
		r.fail(l, bytes.Count(l.Data[:len(l.Data)-len(late)], []byte("\n"))+1, 1, "blanks or empty lines before the first line of a script",
			"remove them: cloud-init looks at the very first bytes")
		return nil, KindNone
	}
	switch kind := detect(l.Data); kind {
	case "":
		r.unknownForm(l)
		return nil, KindNone
	case KindMIME:
		return r.mime(l)
	case KindEnv:
		return r.envLines(l), KindEnv
	case KindYAML:
		return []Layer{l}, KindYAML
	default:
		return nil, kind
	}
}

// scriptPrefixes are the first lines that cloud-init acts on.
var scriptPrefixes = []string{"#!", "#cloud-config", "#cloud-boothook", "#include", "#part-handler", "#upstart-job", "## template:"}

var (
	headerLine = lazyRegexp(`^[!-9;-~]+:`)
	envLine    = lazyRegexp(`^[ \t]*(export[ \t]+)?[A-Za-z_][A-Za-z0-9_]*=`)
	yamlLine   = lazyRegexp(`^([ \t]*[{\[]|---|%|- |[ \t]*(<<|[?*&!]|"[^"]*"|'[^']*'|[^\s#=:<\[{][^#=:]*)[ \t]*:([ \t]|$)|[ \t]*[?*&!])`)
)

// detect returns the form of data that is neither compressed nor encoded, or "" if it is unknown.
func detect(data []byte) Kind {
	if len(bytes.TrimSpace(data)) == 0 {
		return KindNone
	}
	for _, first := range scriptPrefixes {
		if bytes.HasPrefix(data, []byte(first)) {
			return KindScript
		}
	}
	if isMIME(data) {
		return KindMIME
	}
	for line := range bytes.Lines(data) {
		text := strings.TrimRight(string(line), " \t\r\n")
		switch trimmed := strings.TrimLeft(text, " \t"); {
		case trimmed == "" || trimmed[0] == '#':
			continue
		case envLine.MatchString(text):
			return KindEnv
		case yamlLine.MatchString(text):
			return KindYAML
		}
		return ""
	}
	return KindNone
}

// unknownForm reports unrecognized user-data and lists the accepted forms.
func (r *userDataReader) unknownForm(l Layer) {
	if _, bad := newSource(l).text(l.Data); bad != nil {
		r.problems = append(r.problems, *bad)
		return
	}
	text := string(l.Data)
	n := 0
	for line := range strings.Lines(text) {
		n++
		if t := strings.TrimSpace(line); t != "" && t[0] != '#' {
			r.fail(l, n, 1, "neither YAML (`key: value`), KEY=VALUE lines, MIME multipart, gzip, base64, a script (#!) nor cloud-config: "+quote(t),
				"write YAML, for instance `cluster: NAME`, or see docs/reference/configuration.md for the other forms")
			return
		}
	}
}
