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

	for _, p := range []part{
		{"settings", linesOf(c.Settings, detail, "")}, {"files", linesOf(c.Files, detail, "")}, {"images", linesOf(c.Images, detail, "")},
		{"add-ons", linesOf(c.Addons, detail, "")}, {"nodes", effects}, {"cannot be undone", final},
		{willRefuse, refused},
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

// MaxMarkdown bounds the changes in a comment, in bytes. GitHub takes 65,536 characters, and the findings need some.
const MaxMarkdown = 50_000

// Markdown writes the changes for a comment on a pull request. What matters most comes first, and the rest is cut at MaxMarkdown.
func (c Changes) Markdown(w io.Writer) {
	parts := c.parts(Whole)
	room := MaxMarkdown
	for _, first := range []bool{true, false} {
		for _, p := range parts {
			if (p.title == "nodes" || p.title == "cannot be undone" || p.title == willRefuse) == first {
				room -= WriteBlock(w, strings.ToUpper(p.title[:1])+p.title[1:], p.lines, room)
			}
		}
	}
}

// WriteBlock writes a title and about room bytes of lines as Markdown, and returns how many it has used. Users' text stays text: it is in a
// fence that none of its lines can close.
func WriteBlock(w io.Writer, title string, lines []string, room int) int {
	var body strings.Builder
	for i, line := range lines {
		if body.Len()+len(line) > room {
			fmt.Fprintf(&body, "and %d more lines, which `rekindle diff` shows\n", len(lines)-i)
			break
		}
		indent, rest := splitIndent(line)
		if indent != "" && rest != "" { // viewers colour a line by its first column
			line = rest[:1] + indent + rest[1:]
		}
		body.WriteString(line + "\n")
	}

	fence := "```"
	for strings.Contains(body.String(), fence) {
		fence += fence
	}
	fmt.Fprintf(w, "\n#### %s\n\n%sdiff\n%s%s\n", title, fence, &body, fence)
	return body.Len()
}
