package preview

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"

	"rekindle/internal/human"
)

// Action says what happens to a setting, a file, an image or an object.
type Action string

// The actions, in the order in which they are listed.
const (
	Removed Action = "removed"
	Notice  Action = "notice" // it needs the reader's attention
	Added   Action = "added"
	Changed Action = "changed"
)

var actions = []Action{Removed, Notice, Added, Changed}

// Change is one difference.
type Change struct {
	Action Action `json:"action"`
	Name   string `json:"name"`
	// From and To are the values, as they were typed. Text is in double quotes. Those of Secrets are left out.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// Note continues a sentence that begins with Name.
	Note string `json:"note,omitempty"`
	// Lines is a unified diff, in the place of values that have several lines.
	Lines []string `json:"lines,omitempty"`
	// Fields are the differences within a changed object.
	Fields []Change `json:"fields,omitempty"`
}

// maxValue is the length up to which the short form shows a change's values.
const maxValue = 100

// line returns the change without its Lines and Fields.
func (c Change) line(detailed bool) string {
	text := human.Join(" ", string("-!+~"[slices.Index(actions, c.Action)]), c.Name, c.Note)
	values := human.Join(" -> ", c.From, c.To)
	if values == "" || len(values) > maxValue && !detailed {
		return text
	}
	return text + ": " + values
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

// actionOf says what has happened to a key that differs.
func actionOf[V any](was, next map[string]V, key string) Action {
	if _, had := was[key]; !had {
		return Added
	}
	if _, has := next[key]; !has {
		return Removed
	}
	return Changed
}

// deletionsFirst sorts changes by their actions, and keeps the order otherwise.
func deletionsFirst(changes []Change) []Change {
	slices.SortStableFunc(changes, func(a, b Change) int { return slices.Index(actions, a.Action) - slices.Index(actions, b.Action) })
	return changes
}

// maxDiffLines bounds the texts that are compared line by line, which takes quadratic time at worst.
const maxDiffLines = 5000

// changedLines returns a unified diff without its header.
func changedLines(was, next string) (lines []string) {
	a, b := splitLines(was), splitLines(next)
	if len(a) > maxDiffLines || len(b) > maxDiffLines {
		return []string{"@@ " + human.Thousands(len(a)) + " lines become " + human.Thousands(len(b)) + ": too many to compare @@"}
	}

	text, _ := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{A: a, B: b, Context: 2}) // it writes to memory
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	return lines
}

func splitLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSuffix(line, "\n")+"\n")
	}
	return lines
}
