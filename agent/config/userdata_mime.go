package config

import (
	"bytes"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"slices"
	"strings"
)

// PartType is the content type of the parts that are configuration.
const PartType = "application/vnd.rekindle+yaml"

const (
	maxParts   = 64
	maxNesting = 4
)

// mime/multipart is not used, because errors must name the part and line, and because common tools differ in what they tolerate: CRLF, LF
// or both, an unquoted boundary, a preamble.

// isMIME reports whether data begins with MIME headers, or with a boundary because the headers are missing.
func isMIME(data []byte) bool {
	text := string(bytes.TrimLeft(data, " \t\r\n"))
	if first, _, _ := strings.Cut(text, "\n"); isDelimiter(first) {
		return strings.Contains(strings.ToLower(text), "content-type:")
	}
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		name, _, ok := strings.Cut(strings.ToLower(line), ":")
		switch {
		case line == "" || !ok && !isContinuation(line):
			return false
		case name == "mime-version", name == "content-type", name == "content-transfer-encoding":
			return true
		}
	}
	return false
}

func isContinuation(line string) bool { return line != "" && (line[0] == ' ' || line[0] == '\t') }

// mime reads a whole message.
func (r *userDataReader) mime(l Layer) ([]Layer, Kind) {
	if text := bytes.TrimLeft(l.Data, " \t\r\n"); len(text) < len(l.Data) {
		r.fail(l, 1, 1, "MIME: an empty line before the headers", "begin with the Content-Type header")
		l.skip += bytes.Count(l.Data[:len(l.Data)-len(text)], []byte("\n"))
		l.Data = text
	}
	if first, _, _ := strings.Cut(string(l.Data), "\n"); isDelimiter(first) {
		r.fail(l, 1, 1, "MIME: a boundary, but no headers before it",
			`begin with "MIME-Version: 1.0", "Content-Type: multipart/mixed; boundary=..." and an empty line`)
		return nil, KindMIME
	}
	layers, others := r.readEntity(l, "", 0)
	if len(layers) == 0 && others > 0 && len(r.problems.Errors()) == 0 {
		return nil, KindScript // all parts are for cloud-init
	}
	return layers, KindMIME
}

// mimeEntity is a part, or the whole message: its headers and its body.
type mimeEntity struct {
	headers map[string]string // by lower-case name
	lines   map[string]int    // line number of each header
	body    Layer
	badLine int // the line that is neither a header nor empty, or 0
}

// readEntity reads one part (part is "" for the whole message). others counts the parts in it that are not rekindle configuration.
func (r *userDataReader) readEntity(l Layer, part string, depth int) (layers []Layer, others int) {
	e := splitHeaders(l)
	kind, boundary := e.contentType()
	prefix := strings.TrimSpace("MIME "+part) + ": " // of messages
	switch {
	case strings.HasPrefix(kind, "multipart/"):
		if e.badLine > 0 {
			r.fail(l, e.badLine, 1, prefix+"no empty line after the headers", "put an empty line before this one")
			return nil, 0
		}
		if depth >= maxNesting {
			r.fail(l, 1, 1, prefix+fmt.Sprintf("multiparts nested more than %d deep", maxNesting), "use one multipart with all parts")
			return nil, 0
		}
		return r.multipart(e, boundary, prefix, depth)
	case kind == PartType:
		return r.configPart(l, e, part, prefix), 0
	case strings.Contains(kind, "rekindle"):
		r.fail(l, e.lines["content-type"], 1, prefix+"unknown content type "+quote(kind), "write Content-Type: "+PartType)
		return nil, 0
	case bytes.Contains(bytes.ToLower(l.Data), []byte("vnd.rekindle+yaml")) && e.headers["content-type"] == "":
		r.fail(l, 1, 1, prefix+"its headers do not follow the boundary line", "remove everything before Content-Type, including empty lines")
		return nil, 0
	case e.headers["content-type"] == "":
		p := Problem{Message: prefix + "no Content-Type, so the part is ignored", Remedy: "write Content-Type: " + PartType + " and an empty line first, if it is configuration", Warning: true}
		r.problems = append(r.problems, newSource(l).at(1, 1, p))
	}
	return nil, 1
}

// isDelimiter reports whether line looks like a MIME boundary, as opposed to YAML's "---".
func isDelimiter(line string) bool {
	line = strings.TrimRight(line, " \t\r\n")
	return len(line) > 2 && strings.HasPrefix(line, "--") && line != "---" && !strings.HasPrefix(line, "--- ")
}

// multipart splits the body at its boundary lines and reads each part.
func (r *userDataReader) multipart(e mimeEntity, boundary, prefix string, depth int) (layers []Layer, others int) {
	l := e.body
	if boundary == "" {
		r.fail(Layer{Name: l.Name, file: l.file}, 0, 0, prefix+"multipart without a boundary", `write Content-Type: multipart/mixed; boundary="BOUNDARY"`)
		return nil, 0
	}
	var parts []Layer
	lines := slices.Collect(bytes.Lines(l.Data))
	start, closed := -1, false // start is the open part's first line, or -1
	end := func(n int) {
		part := l
		part.Data, part.skip = bytes.Join(lines[start:n], nil), l.skip+start
		parts = append(parts, part)
	}
	for n, line := range lines {
		switch text := strings.TrimRight(string(line), " \t\r\n"); {
		case text == "--"+boundary, text == "--"+boundary+"--":
			if start >= 0 {
				end(n)
				// The line break before a boundary belongs to the boundary. In a gzip part it would be trailing garbage.
				part := &parts[len(parts)-1]
				part.Data = bytes.TrimSuffix(part.Data, []byte("\n"))
				if bytes.HasSuffix(line, []byte("\r\n")) {
					part.Data = bytes.TrimSuffix(part.Data, []byte("\r"))
				}
			}
			if closed {
				r.fail(l, n+1, 1, prefix+"a boundary after the closing one", "remove the two dashes at the end of the earlier boundary line")
			}
			if start = n + 1; text != "--"+boundary {
				start, closed = -1, true
			}
		case isDelimiter(text) && isMisspeltBoundary(text, boundary):
			r.fail(l, n+1, 1, prefix+"the line "+quote(text)+" is not the boundary", "write --"+truncate(boundary, 70)+", with two more dashes after the last part")
		}
	}
	switch {
	case start < 0 && len(parts) == 0 && !closed:
		candidate := slices.IndexFunc(lines, func(line []byte) bool { return isDelimiter(string(line)) })
		r.fail(l, candidate+1, 1, prefix+"the boundary "+quote("--"+boundary)+" does not occur",
			"the lines between the parts must be --BOUNDARY, with the BOUNDARY of the Content-Type header")
		return nil, 0
	case start >= 0:
		end(len(lines))
		r.fail(l, len(lines), 1, prefix+"the closing boundary is missing: the user-data may be cut off", "end with the line --"+truncate(boundary, 70)+"--")
	}
	for _, part := range parts {
		r.parts++
		if r.parts > maxParts {
			r.fail(part, 1, 1, prefix+fmt.Sprintf("more than %d parts", maxParts), "merge parts")
			break
		}
		got, ignored := r.readEntity(part, fmt.Sprintf("part %d", r.parts), depth+1)
		layers, others = append(layers, got...), others+ignored
	}
	return layers, others
}

// isMisspeltBoundary reports whether line is a misspelt boundary rather than a line that happens to begin with dashes.
func isMisspeltBoundary(line, boundary string) bool {
	const marks = "-= \t"
	core := strings.Trim(boundary, marks)
	return core != "" && strings.EqualFold(strings.Trim(line, marks), core)
}

// splitHeaders reads headers up to the empty line. If that is missing, the body starts at the first non-header line.
func splitHeaders(l Layer) mimeEntity {
	e := mimeEntity{headers: map[string]string{}, lines: map[string]int{}, body: l}
	rest, n, last := l.Data, 0, ""
	for len(rest) > 0 {
		raw, after, _ := bytes.Cut(rest, []byte("\n"))
		line := strings.TrimRight(string(raw), " \t\r")
		n++
		if line == "" {
			rest = after
			break
		}
		if isContinuation(line) && last != "" {
			e.headers[last] += " " + strings.TrimSpace(line)
			rest = after
			continue
		}
		if !headerLine.MatchString(line) {
			e.badLine = n
			n--
			break
		}
		name, value, _ := strings.Cut(line, ":")
		last = strings.ToLower(name)
		if _, duplicate := e.headers[last]; !duplicate {
			e.headers[last], e.lines[last] = strings.TrimSpace(value), n
		}
		rest = after
	}
	e.body.Data, e.body.skip = rest, l.skip+n
	return e
}

var boundaryParam = lazyRegexp(`(?i);\s*boundary\s*=\s*("([^"]*)"|[^;\s]+)`)

// contentType returns the lower-case media type and the boundary. Like cloud-init, it accepts a boundary that lacks required quotes
// (`boundary====x`).
func (e mimeEntity) contentType() (kind, boundary string) {
	text := e.headers["content-type"]
	if kind, params, err := mime.ParseMediaType(text); err == nil {
		return kind, params["boundary"]
	}
	kind, _, _ = strings.Cut(text, ";")
	if m := boundaryParam.FindStringSubmatch(text); m != nil {
		boundary = strings.Trim(m[1], `"`)
	}
	return strings.ToLower(strings.TrimSpace(kind)), boundary
}

func (e mimeEntity) filename() string {
	_, params, err := mime.ParseMediaType(e.headers["content-disposition"])
	if err != nil {
		return ""
	}
	return strings.Map(func(c rune) rune {
		if c < ' ' || c == 0x7f {
			return -1
		}
		return c
	}, params["filename"])
}

// configPart decodes a configuration part into one YAML layer, or none on error.
func (r *userDataReader) configPart(l Layer, e mimeEntity, part, prefix string) []Layer {
	badLine := e.badLine
	for name, n := range e.lines {
		// `cluster: NAME` right under the headers looks like one of them.
		if !strings.HasPrefix(name, "content-") && !strings.HasPrefix(name, "x-") && name != "mime-version" && part != "" && (badLine == 0 || n < badLine) {
			badLine = n
		}
	}
	if badLine > 0 {
		r.fail(l, badLine, 1, prefix+"no empty line between its headers and its content", "put an empty line before this one")
		return nil
	}
	body := e.body
	body.Name = strings.TrimSpace(r.file + " " + part)
	if name := e.filename(); name != "" {
		body.Name += " (" + truncate(name, 60) + ")"
	}
	encoding := strings.ToLower(e.headers["content-transfer-encoding"])
	var data []byte
	var err error
	switch encoding {
	case "", "7bit", "8bit", "binary":
	case "base64":
		data, err = decodeBase64(body.Data)
	case "quoted-printable":
		data, err = io.ReadAll(io.LimitReader(quotedprintable.NewReader(bytes.NewReader(body.Data)), maxLayer+1))
	default:
		err = fmt.Errorf("unknown encoding")
	}
	if err != nil {
		r.fail(l, e.lines["content-transfer-encoding"], 1, prefix+"Content-Transfer-Encoding "+quote(encoding)+": "+err.Error(),
			"encode it again, or send plain text (8bit)")
		return nil
	}
	if data != nil {
		body.file = body.Name
		body = decoded(body, data)
	}
	wrapped := body.file
	body, ok := r.unwrap(body)
	if !ok {
		return nil
	}
	if body.file != wrapped {
		body.file = body.Name + " (decoded)"
	}
	others := map[Kind]string{KindEnv: "KEY=VALUE lines", KindMIME: "another MIME message", KindScript: "a script or cloud-config"}
	if other := others[detect(body.Data)]; other != "" {
		r.fail(body, 1, 1, prefix+"want YAML, got "+other, "write YAML, or give the part the correct content type")
		return nil
	}
	return []Layer{body} // the decoder reports invalid YAML
}
