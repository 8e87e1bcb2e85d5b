package preview

import (
	"fmt"
	"io"
	"math"
	"strings"

	"rekindle/internal/human"
)

// MaxMarkdown bounds the changes in a comment, in bytes. GitHub takes 65,536 characters, and the findings need some.
const MaxMarkdown = 50_000

// maxMarkdownLine is the length to which a comment shortens a line, such as a minified dashboard.
const maxMarkdownLine = 500

// Markdown writes the changes for a comment on a pull request. If they exceed MaxMarkdown, each change first loses details. Only then
// are changes left out, and each part keeps its share.
func (c Changes) Markdown(w io.Writer) {
	whole := c.parts(Whole)
	var parts []part
	for _, most := range []int{math.MaxInt, 200, 50, 10, 3, 0} {
		size := 0
		parts = nil
		for _, p := range whole {
			p.lines = withDetails(p.lines, most)
			parts, size = append(parts, p), size+sizeOf(p.lines)
		}
		if size <= MaxMarkdown {
			break
		}
	}

	room := MaxMarkdown
	for i, p := range parts {
		reserved := 0
		for _, later := range parts[i+1:] {
			reserved += min(sizeOf(later.lines), MaxMarkdown/(2*len(parts)))
		}
		room -= WriteBlock(w, strings.ToUpper(p.title[:1])+p.title[1:], p.lines, room-reserved)
	}
}

// withDetails keeps at most so many indented lines below each change.
func withDetails(lines []string, most int) (kept []string) {
	details := 0
	for _, line := range lines {
		if details++; !strings.HasPrefix(line, "    ") {
			details = 0
		}
		if details <= most {
			kept = append(kept, line)
		} else if details == most+1 && most > 0 {
			kept = append(kept, "     ... `rekindle diff` shows more")
		}
	}
	return kept
}

func sizeOf(lines []string) (size int) {
	for _, line := range lines {
		size += len(shortened(line)) + 1
	}
	return size
}

func shortened(line string) string { return human.Shorten(line, maxMarkdownLine, " ... ") }

// WriteBlock writes a title and about room bytes of lines as Markdown, and returns how many it has used. Users' text stays text: it is in a
// fence that none of its lines can close.
func WriteBlock(w io.Writer, title string, lines []string, room int) int {
	var body strings.Builder
	for i, line := range lines {
		line = shortened(line)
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
