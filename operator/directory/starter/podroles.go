package starter

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config"
	"rekindle/internal/osfile"
)

// withPodRoles returns a cluster.yaml with more entries in access.pods. It only inserts text, so comments and layout stay.
func withPodRoles(before []byte, roles []config.PodRole) ([]byte, error) {
	if len(roles) == 0 {
		return before, nil
	}
	var entries []string
	for _, r := range roles {
		entries = append(entries, fmt.Sprintf("{serviceAccount: %s, role: %s}", r.ServiceAccount, r.Role))
	}

	var document yaml.Node
	text := strings.TrimPrefix(string(before), "\ufeff") // the parser's columns do not count a byte order mark
	if err := yaml.Unmarshal([]byte(text), &document); err == nil {
		after := slices.Concat(before[:len(before)-len(text)], []byte(insert(text, &document, entries)))
		if onlyAdds(before, after, roles) {
			return after, nil
		}
	}
	return nil, fmt.Errorf("its form is too unusual to edit: add these entries to access.pods, and try again:\n  - %s", strings.Join(entries, "\n  - "))
}

// insert puts the entries first into access.pods, and adds the keys that are missing.
func insert(text string, document *yaml.Node, entries []string) string {
	block, flow := "- "+strings.Join(entries, "\n- "), strings.Join(entries, ", ")
	var top *yaml.Node
	if len(document.Content) > 0 {
		top = document.Content[0]
	}
	access := valueOf(top, "access")
	into := valueOf(access, "pods")
	if into == nil {
		into, block, flow = access, "pods:\n"+block, "pods: ["+flow+"]"
	}
	if into == nil {
		into, block, flow = top, "access:\n"+indent(block, 2), "access: {"+flow+"}"
	}

	lines := strings.SplitAfter(text, "\n")
	ended := func(block string) string {
		if strings.Contains(text, "\r\n") {
			return strings.ReplaceAll(block+"\n", "\n", "\r\n")
		}
		return block + "\n"
	}
	switch {
	case into != top && into.Kind == yaml.ScalarNode && into.Line <= len(lines): // a key without a value
		line := strings.TrimRight(lines[into.Line-1], "\r\n")
		margin := len(line) - len(strings.TrimLeft(line, " "))
		lines[into.Line-1] = ended(line + "\n" + indent(block, margin+2))
	case into != nil && into.Style&yaml.FlowStyle != 0 && into.Line <= len(lines):
		line := []rune(lines[into.Line-1])
		at := min(into.Column, len(line))
		lines[into.Line-1] = string(line[:at]) + flow + ", " + string(line[at:])
	case into != top && into.Line <= len(lines):
		lines = slices.Insert(lines, into.Line-1, ended(indent(block, into.Column-1)))
	default:
		lines = append(lines, ended("\n"+block))
	}
	return strings.Join(lines, "")
}

func indent(text string, spaces int) string {
	margin := strings.Repeat(" ", spaces)
	return margin + strings.ReplaceAll(text, "\n", "\n"+margin)
}

// valueOf returns nil unless a mapping has the key.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	if mapping == nil || mapping.Kind != yaml.MappingNode {
		return nil
	}
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	return nil
}

// onlyAdds reports whether the roles are the only difference that a node would see.
func onlyAdds(before, after []byte, roles []config.PodRole) bool {
	alone := func(data []byte) config.Result { // the included files do not change
		return config.Resolve(config.Include(config.Layer{Data: data}, func(_, name string) (config.Layer, error) { return config.Layer{Name: name}, nil }))
	}
	was, now := alone(before), alone(after)
	was.Readable.Access.Pods = slices.Concat(roles, was.Readable.Access.Pods)
	return len(now.Problems.Errors()) <= len(was.Problems.Errors()) && reflect.DeepEqual(was.Readable, now.Readable)
}

// replace rewrites a file in one step. It keeps its mode, and a link to it.
func replace(path string, data []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return osfile.WriteFile(path, data, info.Mode().Perm(), "")
}
