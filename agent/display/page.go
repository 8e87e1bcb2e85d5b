package display

import (
	"bytes"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"rekindle/agent/human"
)

// page buffers the text output.
type page struct {
	bytes.Buffer
	color bool
	now   time.Time
}

func (p *page) section(title string, n int, rows func(io.Writer)) {
	if n > 0 {
		fmt.Fprintf(p, "\n%s\n", p.paint("1", title))
		p.table(rows)
	}
}

// table aligns columns.
func (p *page) table(rows func(io.Writer)) {
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	rows(w)
	_ = w.Flush() // a bytes.Buffer does not fail
	for line := range bytes.Lines(out.Bytes()) {
		p.Write(append(bytes.TrimRight(line, " \n"), '\n'))
	}
}

// field prints text next to its name, wrapped as needed. A repeated name is printed only once, and empty text is skipped.
type field func(name, text string)

// fields prints a table of fields, wrapping their text at width.
func (p *page) fields(width float64, lines func(field)) {
	p.table(func(w io.Writer) {
		last := ""
		lines(func(name, text string) {
			if text == "" {
				return
			}
			for _, part := range human.Wrap(human.OneLine(text), width, human.Runes) {
				fmt.Fprintf(w, "  %s\t%s\n", human.When(name != last, name), part)
				last = name
			}
		})
	})
}

func (p *page) age(since time.Time) string { return p.span(p.now.Sub(since)) }

// span formats a duration to the second. More precision would be out of date before it is read.
func (p *page) span(d time.Duration) string {
	if d = d.Round(time.Second); d < time.Minute {
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	}
	return human.Duration(d)
}

// longAge formats an age that may span days.
func (p *page) longAge(since time.Time) string { return p.days(p.now.Sub(since)) }

// days is like span, but formats two days or more in days.
func (p *page) days(d time.Duration) string {
	const day = 24 * time.Hour
	if d < 2*day {
		return p.span(d)
	}
	return fmt.Sprintf("%d days", d/day)
}

func (p *page) paint(code, s string) string {
	if !p.color || code == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// formatHint formats a hint for a table.
func formatHint(hint string) string { return human.When(hint != "", "what to do: "+hint) }
