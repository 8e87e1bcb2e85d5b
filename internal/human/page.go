package human

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
)

// Page collects the text of a screen: sections, tables and fields.
type Page struct {
	bytes.Buffer
	Color bool
}

// Section writes a Table of n rows below a title, or nothing if n is 0.
func (p *Page) Section(title string, n int, rows func(io.Writer)) {
	if n > 0 {
		fmt.Fprintf(p, "\n%s\n", p.Paint("1", title))
		p.Table(rows)
	}
}

// Beside writes lines next to a title, or nothing if there are none.
func (p *Page) Beside(title string, lines []string) {
	for i, line := range lines {
		if i == 0 {
			fmt.Fprintln(p)
		}
		fmt.Fprintf(p, "%-13s %s\n", When(i == 0, title), line)
	}
}

// Table aligns the columns that rows separates with tabs.
func (p *Page) Table(rows func(io.Writer)) {
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	rows(w)
	_ = w.Flush() // a bytes.Buffer does not fail
	for line := range bytes.Lines(out.Bytes()) {
		p.Write(append(bytes.TrimRight(line, " \n"), '\n'))
	}
}

// Field prints text next to its name, wrapped as needed. A repeated name is printed only once, and empty text is skipped.
type Field func(name, text string)

// Fields prints a table of fields, wrapping their text at width.
func (p *Page) Fields(width float64, lines func(Field)) {
	p.Table(func(w io.Writer) {
		last := ""
		lines(func(name, text string) {
			if text == "" {
				return
			}
			for _, part := range Wrap(OneLine(text), width, Runes) {
				fmt.Fprintf(w, "  %s\t%s\n", When(name != last, name), part)
				last = name
			}
		})
	})
}

// Paint returns s in the style of an SGR code, if the page has colour.
func (p *Page) Paint(code, s string) string {
	if !p.Color || code == "" {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// Align returns the lines of a Table with these rows.
func Align(rows [][]string) []string {
	var p Page
	p.Table(func(w io.Writer) {
		for _, row := range rows {
			fmt.Fprintln(w, strings.Join(row, "\t"))
		}
	})
	lines := strings.Split(p.String(), "\n")
	return lines[:len(lines)-1]
}
