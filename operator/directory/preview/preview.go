// Package preview says what publishing a directory would change, and objects to a directory that is probably the wrong one.
package preview

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/images/catalog"
	"rekindle/internal/human"
	"rekindle/operator/directory"
)

// maxLines limits each part of a preview in its short form. Deletions come first, so they are the last to be cut.
const maxLines = 40

// Changes is the difference between a publication and the next one, as lines for people.
type Changes struct {
	Settings, Files, Images, Addons, Nodes []string
	// Charts are the changed add-ons that masters of earlier releases would get wrong: they have delete hooks, or a chart's namespace.
	Charts []string
}

// Compare returns the changes from was to next. Both need their digests.
func Compare(was, next directory.Content) Changes {
	c := Changes{Settings: settings(was, next), Files: files(was, next), Images: images(was, next), Nodes: nodes(was, next)}
	c.Addons, c.Charts = addonChanges(was, next)
	return c
}

// Print writes the parts that have changes. Unless whole is set, it shortens long ones.
func (c Changes) Print(w io.Writer, whole bool) {
	for _, part := range []struct {
		title string
		lines []string
	}{{"settings", c.Settings}, {"files", c.Files}, {"images", c.Images}, {"add-ons", c.Addons}, {"nodes", c.Nodes}} {
		lines := part.lines
		if more := len(lines) - maxLines; more > 1 && !whole {
			lines = append(lines[:maxLines:maxLines], fmt.Sprintf("and %d more, which --dry-run shows", more))
		}
		if len(lines) > 0 {
			fmt.Fprintln(w, part.title+":")
		}
		for _, line := range lines {
			fmt.Fprintln(w, " ", human.OneLine(line))
		}
	}
}

// differing returns the sorted keys whose values differ, or that only one map has.
func differing[V comparable](a, b map[string]V) (keys []string) {
	all := maps.Clone(a)
	if all == nil {
		all = map[string]V{}
	}
	maps.Copy(all, b)

	for _, key := range slices.Sorted(maps.Keys(all)) {
		old, had := a[key]
		now, has := b[key]
		if old != now || had != has {
			keys = append(keys, key)
		}
	}
	return keys
}

// mark returns "+" for a key that only next has, "-" for one that only was has, and otherwise "~".
func mark[V any](was, next map[string]V, key string) string {
	if _, had := was[key]; !had {
		return "+"
	}
	if _, has := next[key]; !has {
		return "-"
	}
	return "~"
}

// deletionsFirst sorts lines by their marks, and keeps the order otherwise.
func deletionsFirst(lines []string) []string {
	slices.SortStableFunc(lines, func(a, b string) int { return strings.IndexByte("-!+~", a[0]) - strings.IndexByte("-!+~", b[0]) })
	return lines
}

// files lists the changed roles, programs and archives of images.
func files(was, next directory.Content) (lines []string) {
	for _, path := range differing(was.Digests, next.Digests) {
		if path != directory.ClusterFile && !strings.HasPrefix(path, "addons/") && !strings.HasPrefix(path, catalog.Dir+"/") {
			lines = append(lines, mark(was.Digests, next.Digests, path)+" "+path)
		}
	}
	return deletionsFirst(lines)
}

// images lists the changed names in the store's registry.
func images(was, next directory.Content) (lines []string) {
	old, now := was.Tags(), next.Tags()
	for _, name := range differing(old, now) {
		line := mark(old, now, name) + " " + name
		if line[0] == '~' {
			line += fmt.Sprintf(" moves from %.19s to %.19s, in each node's turn", old[name], now[name])
		}
		lines = append(lines, line)
	}
	return deletionsFirst(lines)
}
