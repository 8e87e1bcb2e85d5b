package config

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// assignment is one NAME=VALUE line.
type assignment struct {
	name, value         string
	line                int
	column, valueColumn int // of the name and of the value
}

var assignmentLine = lazyRegexp(`^([ \t]*(?:export[ \t]+)?)([A-Za-z_][A-Za-z0-9_]*)=(.*)$`)

// envLines reads the legacy NAME=VALUE form. It supports comments, `export` and shell quoting, but no expansion.
func (r *userDataReader) envLines(l Layer) []Layer {
	data, bad := newSource(l).text(l.Data)
	if bad != nil {
		r.problems = append(r.problems, *bad)
		return nil
	}
	var all []assignment
	first := map[string]int{}
	n := 0
	for raw := range strings.Lines(string(data)) {
		n++
		line := strings.TrimRight(raw, " \t\r\n")
		if t := strings.TrimLeft(line, " \t"); t == "" || t[0] == '#' {
			continue
		}
		m := assignmentLine.FindStringSubmatch(line)
		if m == nil {
			r.fail(l, n, 1, "neither NAME=VALUE nor a comment", "the first line makes this the KEY=VALUE form; use that form throughout, or use only YAML")
			continue
		}
		a := assignment{name: m[2], line: n, column: utf8.RuneCountInString(m[1]) + 1}
		a.valueColumn = a.column + len(m[2]) + 1
		value, problem, remedy := unquote(m[3])
		switch {
		case problem != "":
			r.fail(l, n, a.valueColumn, a.name+": "+problem, remedy)
			continue
		case first[a.name] > 0:
			r.fail(l, n, a.column, fmt.Sprintf("%s is set twice, first on line %d", a.name, first[a.name]+l.skip), "keep one of them")
			continue
		}
		a.value, first[a.name] = value, n
		all = append(all, a)
	}
	l.root = r.translate(l, all)
	return []Layer{l}
}

// unquote parses the value of an assignment. problem describes any unsupported shell syntax.
func unquote(text string) (value, problem, remedy string) {
	attached := text
	text = strings.TrimLeft(text, " \t")
	if text == "" {
		return "", "", ""
	}
	switch mark := text[0]; mark {
	case '\'', '"':
		var b strings.Builder
		for i := 1; i < len(text); i++ {
			switch c := text[i]; {
			case c == mark:
				if rest := strings.TrimSpace(text[i+1:]); rest != "" && rest[0] != '#' {
					return "", "text after the closing quote", "put the whole value between quotes"
				}
				return b.String(), "", ""
			case c == '\\' && mark == '"' && i+1 < len(text) && strings.IndexByte("\"\\$`", text[i+1]) >= 0:
				i++
				b.WriteByte(text[i])
			case mark == '"' && (c == '`' || c == '$' && isExpansion(text[i:])):
				return "", "shell expansion is not supported", "write the value itself, or put it between single quotes"
			default:
				b.WriteByte(c)
			}
		}
		return "", "a quote is not closed", "close it on the same line"
	}
	if i := strings.Index(text, " #"); i >= 0 {
		text = strings.TrimRight(text[:i], " \t")
	} else if text[0] == '#' && (text != attached || len(text) == 1 || text[1] == ' ') { // NAME=#ops is a value, not a comment
		return "", "", ""
	}
	switch {
	case strings.HasSuffix(text, `\`):
		return "", "a line cannot be continued", "write the value on one line"
	case strings.ContainsRune(text, '`'), strings.Contains(text, "$") && isExpansion(text[strings.IndexByte(text, '$'):]):
		return "", "shell expansion is not supported", "write the value itself, or put it between single quotes"
	case strings.ContainsAny(text, " \t\"'"):
		return "", "a space or a quote in an unquoted value", "put the value between quotes"
	}
	return text, "", ""
}

func isExpansion(text string) bool {
	return len(text) > 1 && (text[1] == '(' || text[1] == '{' || text[1] == '_' || text[1] >= 'a' && text[1] <= 'z' || text[1] >= 'A' && text[1] <= 'Z')
}

// legacyFields maps legacy variable names to configuration fields.
var legacyFields = map[string]string{
	"ENVIRONMENT":        "environment",
	"CLUSTER":            "cluster",
	"CLUSTER_NAME":       "cluster",
	"ROLE":               "role",
	"ZONE_ID":            "discovery.zoneID",
	"KUBERNETES_VERSION": "kubernetes.version",
	"REGION":             "aws.region",
	"AWS_REGION":         "aws.region",
	"API_ENDPOINT":       "kubernetes.apiEndpoint",
	"ETCD_VERSION":       "etcd.version",
	"STORE":              "store",
	"STORE_URL":          "store",
}

// Legacy variables that locate the store.
var (
	bucketVariables = []string{"ASSETS_BUCKET", "S3_BUCKET", "BUCKET"}
	prefixVariables = []string{"ASSETS_PREFIX", "S3_PREFIX", "PREFIX"}
)

var versionLike = lazyRegexp(`^v?[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.-]+)?$`)

// translate builds the equivalent YAML tree. Each node keeps the position of its source line.
func (r *userDataReader) translate(l Layer, all []assignment) *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Line: 1, Column: 1}
	byName := map[string]assignment{}
	for _, a := range all {
		byName[a.name] = a
	}
	for _, a := range all {
		path, known := legacyFields[a.name]
		if !known {
			setPath(root, "env."+a.name, a, a.value)
		}
		switch {
		case a.value == "" && known: // treat an empty template variable as unset
		case known:
			if !setPath(root, path, a, normalize(path, a.value)) {
				r.fail(l, a.line, a.column, a.name+": "+path+" is set by an earlier line", "keep one of them")
			}
		case a.name == "KUBERNETES_RELEASE":
			// In older stores this names the release directory. Use it as the version if it looks like one.
			switch {
			case byName["KUBERNETES_VERSION"].value != "":
			case versionLike.MatchString(a.value):
				setPath(root, "kubernetes.version", a, strings.TrimPrefix(a.value, "v"))
			default:
				r.warn(l, a, a.name+" is not a version, so it is only exported to scripts", "set KUBERNETES_VERSION")
			}
		case slices.Contains(bucketVariables, a.name) && a.value != "":
			if byName["STORE"].value == "" && byName["STORE_URL"].value == "" {
				setPath(root, "store", a, storeURL(a.value, byName))
			}
		case slices.Contains(prefixVariables, a.name):
		default:
			r.warn(l, a, a.name+" has no field of its own, so it is only exported to scripts and templates",
				"remove it if nothing reads it, or see the KEY=VALUE table in docs/reference/configuration.md")
		}
	}
	return root
}

func (r *userDataReader) warn(l Layer, a assignment, message, remedy string) {
	r.problems = append(r.problems, newSource(l).at(a.line, a.column, Problem{Message: message, Remedy: remedy, Warning: true}))
}

// storeURL builds the store URL from a bucket, with or without scheme, and an optional prefix variable.
func storeURL(bucket string, byName map[string]assignment) string {
	store := "s3://" + strings.Trim(strings.TrimPrefix(bucket, "s3://"), "/")
	for _, name := range prefixVariables {
		if prefix := strings.Trim(byName[name].value, "/"); prefix != "" {
			return store + "/" + prefix
		}
	}
	return store
}

// normalize converts a value to the field's format: versions without a v, an endpoint as a URL.
func normalize(path, value string) string {
	switch path {
	case "kubernetes.version", "etcd.version":
		if versionLike.MatchString(value) {
			return strings.TrimPrefix(value, "v")
		}
	case "kubernetes.apiEndpoint":
		if strings.Contains(value, "://") {
			return value
		}
		if !strings.Contains(value, ":") {
			value += ":6443"
		}
		return "https://" + value
	case "discovery.zoneID":
		return strings.TrimPrefix(value, "/hostedzone/")
	}
	return value
}

// setPath stores a value at a dotted path in a mapping. It returns false if the path is already set.
func setPath(n *yaml.Node, path string, a assignment, value string) bool {
	name, rest, nested := strings.Cut(path, ".")
	for i := 0; i < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return nested && setPath(n.Content[i+1], rest, a, value)
		}
	}
	child := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Style: yaml.DoubleQuotedStyle, Line: a.line, Column: a.valueColumn}
	if nested {
		child = &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Line: a.line, Column: a.column}
		setPath(child, rest, a, value)
	}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: name, Line: a.line, Column: a.column}, child)
	return true
}
