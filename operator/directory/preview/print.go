package preview

import (
	"fmt"
	"io"
	"strings"

	"rekindle/internal/human"
)

// Detail says how much of the changes is printed.
type Detail int

// The levels of detail.
const (
	Short  Detail = iota // at most maxLines of each part
	Listed               // a line for each change
	Whole                // also the fields of objects, and the lines of texts
)

// maxLines limits each part in its short form. Deletions come first, so they are the last to be cut.
const maxLines = 40

const willRefuse = "the API server will refuse"

// part is a title with its lines. A line that belongs to the one before is indented.
type part struct {
	title string
	lines []string
}

// parts returns the changes in the order of their weight. Within a part, deletions come first.
func (c Changes) parts(detail Detail) (all []part) {
	var effects, final []string
	for _, e := range c.Nodes {
		effects = append(effects, human.OneLine(e.String()))
	}
	for _, text := range c.Final {
		final = append(final, "! "+human.OneLine(text))
	}

	var refused []string
	for _, text := range c.Immutable {
		refused = append(refused, "! "+human.OneLine(text))
	}

	var upgrade []string
	for _, text := range c.Upgrade {
		upgrade = append(upgrade, human.OneLine(text))
	}

	for _, p := range []part{
		{"cannot be undone", final}, {willRefuse, refused}, {"upgrade", upgrade}, {"nodes", effects},
		{"add-ons", linesOf(c.Addons, detail, "")}, {"settings", linesOf(c.Settings, detail, "")},
		{"files", linesOf(c.Files, detail, "")}, {"images", linesOf(c.Images, detail, "")},
	} {
		if more := len(p.lines) - maxLines; more > 1 && detail == Short {
			p.lines = append(p.lines[:maxLines], fmt.Sprintf("and %d more, which --dry-run shows", more))
		}
		if len(p.lines) > 0 {
			all = append(all, p)
		}
	}
	return all
}

func linesOf(changes []Change, detail Detail, indent string) (lines []string) {
	for _, c := range changes {
		lines = append(lines, indent+strings.ReplaceAll(human.Safe(c.line(detail == Whole)), "\n", " "))
		if detail != Whole {
			continue
		}
		for _, line := range c.Lines {
			lines = append(lines, indent+"    "+human.Safe(line))
		}
		lines = append(lines, linesOf(c.Fields, detail, indent+"    ")...)
	}
	return lines
}

// Print writes the parts that have changes, in colour on a terminal.
func (c Changes) Print(w io.Writer, detail Detail) {
	page := human.Page{Color: human.Colors(w)}
	for _, p := range c.parts(detail) {
		fmt.Fprintln(w, page.Paint(human.Bold, p.title+":"))
		for _, line := range p.lines {
			_, mark := splitIndent(line)
			fmt.Fprintln(w, " ", page.Paint(human.DiffColor(mark), line))
		}
	}
}

// splitIndent splits a line after its whole levels of indentation. A diff's unchanged line keeps its space.
func splitIndent(line string) (indent, rest string) {
	rest = line
	for range 2 { // an object's field, and its lines
		rest = strings.TrimPrefix(rest, "    ")
	}
	return line[:len(line)-len(rest)], rest
}
