package move

import (
	"fmt"
	"io"
	"strings"

	"rekindle/internal/human"
)

// width is where Print wraps its texts.
const width = 120

// Print writes the report for people.
func (r Assessment) Print(w io.Writer) {
	if len(r.OldMembers)+len(r.NewMembers) > 0 {
		field(w, "old members", listed(r.OldMembers))
		field(w, "new members", listed(r.NewMembers))
	}
	if r.Unreachable != "" {
		field(w, "not reached", r.Unreachable)
	}
	if r.Comparison != nil {
		r.Comparison.Print(w)
	}

	fmt.Fprintln(w)
	field(w, "next", r.Next.Name+": "+r.Next.Do)
	if r.Next.Cost != "" {
		field(w, "cost", r.Next.Cost)
	}
	for _, danger := range r.Next.Dangers {
		field(w, "danger", danger)
	}
	state := "closed"
	if r.WayBack.Open {
		state = "open"
	}
	field(w, "way back", state+": "+r.WayBack.How)
}

// Print writes what is alike on one line, and each difference with its remedy.
func (c Comparison) Print(w io.Writer) {
	field(w, "alike", listed(c.Equal))
	for _, d := range c.Differences {
		label := "differs"
		if d.Blocks {
			label = "BLOCKS"
		}
		field(w, label, d.What)
		for _, line := range []string{"old: " + d.Old, "new: " + d.New, d.Remedy} {
			field(w, "", line)
		}
	}
}

func listed(items []string) string {
	if len(items) == 0 {
		return "none"
	}
	return strings.Join(items, ", ")
}

func field(w io.Writer, label, value string) {
	const labelWidth = 13
	for _, line := range human.Wrap(human.OneLine(value), width-labelWidth, human.Runes) {
		fmt.Fprintf(w, "%-*s%s\n", labelWidth, label, line)
		label = ""
	}
}
