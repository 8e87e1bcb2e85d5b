package config

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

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
	buckets  = []string{"ASSETS_BUCKET", "S3_BUCKET", "BUCKET"}
	prefixes = []string{"ASSETS_PREFIX", "S3_PREFIX", "PREFIX"}
)

var versionLike = lazyRegexp(`^v?[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.-]+)?$`)

// translate builds the equivalent YAML tree. Each node keeps the position of its source line.
func (r *reader) translate(l Layer, all []assignment) *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Line: 1, Column: 1}
	by := map[string]assignment{}
	for _, a := range all {
		by[a.name] = a
	}
	for _, a := range all {
		path, known := legacyFields[a.name]
		if !known {
			set(root, "env."+a.name, a, a.value)
		}
		switch {
		case a.value == "" && known: // treat an empty template variable as unset
		case known:
			if !set(root, path, a, normalize(path, a.value)) {
				r.fail(l, a.line, a.column, a.name+": "+path+" is set by an earlier line", "keep one of them")
			}
		case a.name == "KUBERNETES_RELEASE":
			// In older stores this names the release directory. Use it as the version if it looks like one.
			switch {
			case by["KUBERNETES_VERSION"].value != "":
			case versionLike.MatchString(a.value):
				set(root, "kubernetes.version", a, strings.TrimPrefix(a.value, "v"))
			default:
				r.warn(l, a, a.name+" is not a version, so it is only exported to scripts", "set KUBERNETES_VERSION")
			}
		case slices.Contains(buckets, a.name) && a.value != "":
			if by["STORE"].value == "" && by["STORE_URL"].value == "" {
				set(root, "store", a, storeOf(a.value, by))
			}
		case slices.Contains(prefixes, a.name):
		default:
			r.warn(l, a, a.name+" has no field of its own, so it is only exported to scripts and templates",
				"remove it if nothing reads it, or see the KEY=VALUE table in docs/config.md")
		}
	}
	return root
}

func (r *reader) warn(l Layer, a assignment, message, remedy string) {
	r.problems = append(r.problems, newSource(l).at(a.line, a.column, Problem{Message: message, Remedy: remedy, Warning: true}))
}

// storeOf builds the store URL from a bucket, with or without scheme, and an optional prefix variable.
func storeOf(bucket string, by map[string]assignment) string {
	store := "s3://" + strings.Trim(strings.TrimPrefix(bucket, "s3://"), "/")
	for _, name := range prefixes {
		if prefix := strings.Trim(by[name].value, "/"); prefix != "" {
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

// set stores a value at a dotted path in a mapping. It returns false if the path is already set.
func set(n *yaml.Node, path string, a assignment, value string) bool {
	name, rest, deeper := strings.Cut(path, ".")
	for i := 0; i < len(n.Content); i += 2 {
		if n.Content[i].Value == name {
			return deeper && set(n.Content[i+1], rest, a, value)
		}
	}
	below := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value, Style: yaml.DoubleQuotedStyle, Line: a.line, Column: a.valueColumn}
	if deeper {
		below = &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Line: a.line, Column: a.column}
		set(below, rest, a, value)
	}
	n.Content = append(n.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: name, Line: a.line, Column: a.column}, below)
	return true
}
