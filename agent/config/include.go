package config

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// includeKey names the files that lie below cluster.yaml. Nodes never see it.
const includeKey = "include"

// maxIncluded is how many files one cluster.yaml may include, at any depth.
const maxIncluded = 100

// mergedHeader begins the text that Include writes.
const mergedHeader = "# rekindle has merged this file from cluster.yaml and the files that it includes.\n"

// Includer returns the file that another file's `include` names. It gives one file always the same Name.
type Includer func(from, name string) (Layer, error)

// Include merges the files that a layer includes, and then the layer itself, as Load merges layers. The result's Data is one document for
// nodes, and its problems have the positions in the files as they were typed. A layer without `include` stays as it is.
func Include(l Layer, open Includer) Layer {
	if !bytes.Contains(l.Data, []byte(includeKey)) {
		return l
	}
	m := includes{open: open, whole: &source{file: l.Name}, isMerged: map[string]bool{}}
	root := m.add(nil, l)
	if !m.found {
		return l
	}

	copied := (&decoder{source: m.whole}).expand(root, destination{}, 0) // Dump changes its nodes
	text, err := yaml.Dump(copied, yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err == nil && len(mergedHeader)+len(text) > maxLayer {
		err = fmt.Errorf("it has %d bytes, which is more than 1 MiB", len(text))
	}
	if err != nil {
		m.problems = append(m.problems, Problem{File: l.Name, Message: "cannot be merged with its included files: " + err.Error(),
			Remedy: "move large files to roles/ROLE/rootfs/ in the cluster's directory"})
	}
	return Layer{Name: l.Name, Data: append([]byte(mergedHeader), text...), root: root, lines: m.whole, problems: m.problems}
}

// includes is one run of Include.
type includes struct {
	open     Includer
	whole    *source         // its lines are those of all files, one after the other
	length   int             // of whole, in lines
	isMerged map[string]bool // by name; false while the file's own includes are being merged
	found    bool            // the first file has the key
	problems Problems
}

// add merges a file, after those that it includes, into a mapping that may be nil.
func (m *includes) add(into *yaml.Node, l Layer) *yaml.Node {
	d := &decoder{source: newSource(l)}
	defer func() { m.problems, m.isMerged[l.Name] = append(m.problems, d.problems...), true }()
	m.isMerged[l.Name] = false

	var root *yaml.Node
	if root, d.problems = d.source.parse(l.Data); root == nil {
		return into
	}
	entries, _ := d.entries(root, destination{})
	own := &yaml.Node{Kind: yaml.MappingNode}
	for _, entry := range entries {
		if entry.key.Value == includeKey {
			into, m.found = m.addNamed(into, d, entry.value), true
		} else {
			own.Content = append(own.Content, entry.key, entry.value)
		}
	}

	before := m.length
	m.whole.parts, m.length = append(m.whole.parts, d.source), before+len(d.source.lines)
	return mergeNodes(into, d.expand(own, destination{}, before), "")
}

// addNamed merges the files of one `include`. A file that two others include counts at its first place.
func (m *includes) addNamed(into *yaml.Node, d *decoder, names *yaml.Node) *yaml.Node {
	items := []*yaml.Node{names}
	if names = unalias(names); names.Kind == yaml.SequenceNode || isNull(names) {
		items = names.Content
	}

	for _, item := range items {
		if item = unalias(item); item.ShortTag() != "!!str" {
			d.report(item, includeKey, "want a file's path, got "+describe(item), "write it like `include: [../shared/base.yaml]`")
			continue
		}
		next, err := m.open(d.source.file, item.Value)
		merged, seen := m.isMerged[next.Name]
		switch {
		case err != nil:
			d.report(item, includeKey, quote(item.Value)+" "+err.Error(), "give a path from this file to a file in the same repository")
		case seen && !merged:
			d.report(item, includeKey, quote(item.Value)+" includes this file", "remove one of the two entries")
		case len(m.isMerged) > maxIncluded:
			d.report(item, includeKey, fmt.Sprintf("more than %d files are included", maxIncluded), "join some of them")
			return into
		case !seen:
			into = m.add(into, next)
		}
	}
	return into
}

// expand copies a value without its comments, aliases and merge keys, and moves its positions down by some lines.
func (d *decoder) expand(n *yaml.Node, p destination, down int) *yaml.Node {
	if n = d.resolve(n, p); n == nil {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
	}
	out := &yaml.Node{Kind: n.Kind, Style: n.Style &^ yaml.FlowStyle, Tag: n.Tag, Value: n.Value, Line: n.Line + down, Column: n.Column}

	switch {
	case n.Kind == yaml.MappingNode:
		entries, _ := d.entries(n, p)
		for _, entry := range entries {
			below := destination{path: childPath(p.path, entry.key.Value), depth: p.depth + 1}
			out.Content = append(out.Content, d.expand(entry.key, below, down), d.expand(entry.value, below, down))
		}
	case n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			out.Content = append(out.Content, d.expand(item, destination{path: itemPath(p.path, i), depth: p.depth + 1}, down))
		}
	case strings.Contains(n.Value, "\n") && strings.TrimLeft(n.Value, " \t\n") == n.Value:
		out.Style = yaml.LiteralStyle
	case strings.Contains(n.Value, "\n"): // the encoder indents such a block wrongly in a list
		out.Style = yaml.DoubleQuotedStyle
	}
	return out
}

var sectionPrefix = lazyRegexp(`^(roles|pools)\.[^.]+\.`)

// mergeNodes returns an expanded value after a later file has set it too. It changes both.
func mergeNodes(earlier, later *yaml.Node, path string) *yaml.Node {
	summed := slices.IndexFunc(summedLists, func(l summedList) bool { return l.path == sectionPrefix.compiled().ReplaceAllString(path, "") })
	switch {
	case earlier == nil:
	case earlier.Kind != yaml.ScalarNode && isNull(later) && later.Value == "": // the lines below its key are commented out
		return earlier
	case earlier.Kind != later.Kind:
	case later.Kind == yaml.SequenceNode && summed >= 0 && len(later.Content) > 0:
		later.Content = summedLists[summed].addUpNodes(earlier.Content, later.Content)
	case later.Kind == yaml.MappingNode:
		places := map[string]int{}
		for i := 0; i < len(earlier.Content); i += 2 {
			places[earlier.Content[i].Value] = i
		}
		for pair := range slices.Chunk(later.Content, 2) {
			if at, both := places[pair[0].Value]; both {
				earlier.Content[at], earlier.Content[at+1] = pair[0], mergeNodes(earlier.Content[at+1], pair[1], childPath(path, pair[0].Value))
			} else {
				earlier.Content = append(earlier.Content, pair...)
			}
		}
		later.Content = earlier.Content
	}
	return later
}

// addUpNodes is inherited.addUp for items that are not decoded.
func (l summedList) addUpNodes(earlier, later []*yaml.Node) []*yaml.Node {
	identity := func(item *yaml.Node) string {
		var value any
		_ = item.Load(&value) // decoding reports a bad item
		if fields, ok := value.(map[string]any); ok && len(l.identity) > 0 {
			maps.DeleteFunc(fields, func(key string, _ any) bool {
				return !slices.ContainsFunc(l.identity, func(field string) bool { return strings.EqualFold(field, key) })
			})
		}
		return fmt.Sprint(value)
	}

	replaced := map[string]bool{Unencrypted: l.laterFirst}
	for _, item := range later {
		replaced[identity(item)] = true
	}
	kept := slices.DeleteFunc(earlier, func(item *yaml.Node) bool { return replaced[identity(item)] })
	if l.laterFirst {
		return slices.Concat(later, kept)
	}
	return slices.Concat(kept, later)
}
