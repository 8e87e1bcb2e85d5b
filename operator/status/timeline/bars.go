package timeline

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/internal/human"
)

const (
	minWidth = 60 // narrower than this, lines are left to wrap
	textFold = 16 // maximum number of sibling steps before short ones are folded
)

// glyphs are the characters for drawing bars and trees.
type glyphs struct {
	full, left, right    string // a whole cell and its halves; ASCII uses full for all three
	branch, last, across string
	dots, dot, failed    string
}

var (
	unicodeGlyphs = glyphs{"█", "▌", "▐", "├ ", "└ ", "│ ", "…", " · ", "✗ "}
	asciiGlyphs   = glyphs{"#", "#", "#", "|-", "`-", "| ", "..", ", ", "! "}
)

// DrawText draws a timeline as a bar chart that is width columns wide, in ASCII unless the locale is UTF-8. The output ends with a
// newline and needs no terminal features.
func DrawText(w io.Writer, tl *progress.Timeline, width int) error {
	g := asciiGlyphs
	if utf8Locale(os.Getenv) {
		g = unicodeGlyphs
	}
	_, err := w.Write(bars(tl.Snapshot(), width, g))
	return err
}

// utf8Locale follows the precedence of setlocale(3).
func utf8Locale(getenv func(string) string) bool {
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if v := getenv(name); v != "" {
			v = strings.ToLower(v)
			return strings.HasSuffix(v, "utf-8") || strings.HasSuffix(v, "utf8")
		}
	}
	return false
}

// columns holds the column widths for name, bar, duration, bytes and rate.
type columns struct{ name, bar, took, size, rate int }

func (g glyphs) columns(rows []row, width int) columns {
	var c columns
	notes := 0
	for _, r := range rows {
		c.name = max(c.name, len([]rune(g.indent(r)+r.name)))
		c.took = max(c.took, len(human.Duration(r.took())))
		c.size = max(c.size, len(r.size()))
		c.rate = max(c.rate, len(rate(r.bytes, r.took())))
		notes = max(notes, len([]rune(strings.Join(r.notes(), g.dot))))
	}
	if width < 100 {
		c.rate = 0
	}
	c.name = min(c.name, max(width*38/100, 20))
	used := c.name + 2 + 2 + c.took
	for _, w := range []int{c.size, c.rate, notes} {
		if w > 0 {
			used += 2 + w
		}
	}
	c.bar = max(width-used, 12)
	return c
}

func bars(tl *progress.Timeline, width int, g glyphs) []byte {
	width = max(width, minWidth)
	rows, total := flattenTimeline(tl, textFold)
	c := g.columns(rows, width)
	var out bytes.Buffer
	write := func(line string) { out.WriteString(strings.TrimRight(line, " ") + "\n") }
	explain := func(indent, err string) {
		room := float64(width - len([]rune(indent+g.failed)))
		for i, line := range human.Wrap(err, room, human.Runes) {
			mark := g.failed
			if i > 0 {
				mark = " "
			}
			write(indent + mark + line)
		}
	}
	write(titleOf(tl, total))
	isCause := rootCauses(rows)
	if tl.Root.Error != "" && !slices.Contains(isCause, true) {
		explain("", human.OneLine(tl.Root.Error))
	}
	write(strings.Repeat(" ", c.name+2) + axisText(total, c.bar))
	for i, r := range rows {
		line := fmt.Sprintf("%-*s  %s  %*s", c.name, human.Shorten(g.indent(r)+r.name, c.name, g.dots),
			g.bar(r, total, c.bar), c.took, human.Duration(r.took()))
		if c.size > 0 {
			line += fmt.Sprintf("  %*s", c.size, r.size())
		}
		if c.rate > 0 {
			line += fmt.Sprintf("  %*s", c.rate, rate(r.bytes, r.took()))
		}
		write(line + "  " + strings.Join(r.notes(), g.dot))
		if isCause[i] {
			explain(strings.Repeat(" ", min(2*r.depth, c.name)), r.err)
		}
	}
	return out.Bytes()
}

// indent draws the tree branches to the left of a name. Top-level steps have none.
func (g glyphs) indent(r row) string {
	var b strings.Builder
	for i := 1; i < len(r.tree); i++ {
		more, isOwn := r.tree[i], i == len(r.tree)-1
		switch {
		case isOwn && more:
			b.WriteString(g.branch)
		case isOwn:
			b.WriteString(g.last)
		case more:
			b.WriteString(g.across)
		default:
			b.WriteString("  ")
		}
	}
	return b.String()
}

// bar draws a step with a resolution, and a minimum length, of half a cell.
func (g glyphs) bar(r row, total time.Duration, width int) string {
	halves := func(d time.Duration) int { return int(float64(d) / float64(total) * float64(2*width)) }
	from := min(halves(r.from), 2*width-1)
	to := max(halves(r.to), from+1)
	var b strings.Builder
	for cell := range width {
		left := from <= 2*cell && 2*cell < to
		right := from <= 2*cell+1 && 2*cell+1 < to
		switch {
		case left && right:
			b.WriteString(g.full)
		case left:
			b.WriteString(g.left)
		case right:
			b.WriteString(g.right)
		default:
			b.WriteByte(' ')
		}
	}
	return b.String()
}

// axisText writes the ticks over the bars, as many as fit without touching.
func axisText(total time.Duration, width int) string {
	cells := []rune(strings.Repeat(" ", width))
	free := 0
	for _, tick := range ticks(total, max(width/9, 2)) {
		text := []rune(tick.label)
		at := int(float64(tick.at) / float64(total) * float64(width))
		if at < free || at+len(text) > width {
			continue
		}
		copy(cells[at:], text)
		free = at + len(text) + 2
	}
	return string(cells)
}
