package timeline

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/internal/human"
)

// canvas is an SVG image under construction.
type canvas struct {
	out   bytes.Buffer
	tl    *progress.Timeline
	steps []row
	total time.Duration

	left, width, top, bottom float64 // chart edges, and the width of the whole canvas
	tops                     []float64
	failures                 []string // wrapped lines
}

func newCanvas(tl *progress.Timeline, rows []row, total time.Duration) *canvas {
	c := &canvas{tl: tl, steps: rows, total: total, top: 134}
	names := 90.0
	y := c.top
	for i, r := range rows {
		names = max(names, float64(r.depth*svgIndent)+textWidth(r.name, textSize, r.depth == 0))
		if r.depth == 0 && i > 0 {
			y += svgGap
		}
		c.tops = append(c.tops, y)
		y += svgRow
	}
	c.bottom = y + 4
	c.left = svgMargin + min(names, svgNames) + 18
	c.width = c.left + svgChart + svgMargin
	c.failures = c.wrapFailures(c.width - 2*svgMargin)
	return c
}

func (c *canvas) x(at time.Duration) float64 {
	return c.left + float64(at)/float64(c.total)*svgChart
}

func (c *canvas) head() {
	title := "Boot of " + titleOf(c.tl, c.total)
	if rest, anonymous := strings.CutPrefix(title, "Boot of boot "); anonymous {
		title = "Boot " + rest
	}
	fill := "#1c2430"
	if c.tl.Root.Error != "" {
		fill = colourFailed
	}
	c.text(svgMargin, 40, titleSize, fitText(title, c.width-2*svgMargin, titleSize, true), `font-weight="600" fill="`+fill+`"`)
	subtitle := "began " + c.tl.Root.Start.UTC().Format("2006-01-02 15:04:05.000 UTC")
	if n := c.tl.Root.Total(); n > 0 {
		subtitle += " · " + human.Bytes(n) + " over the network"
	}
	c.text(svgMargin, 61, textSize, subtitle, `fill="#5b6675"`)
	c.legend()
}

// legend names only the colours that are in the picture.
func (c *canvas) legend() {
	x := float64(svgMargin)
	entry := func(fill, label string) {
		c.rect(x, 73.5, 11, 11, 2.5, `fill="`+fill+`"`)
		c.text(x+17, 83, labelSize, label, `fill="#3a4553"`)
		x += 17 + textWidth(label, labelSize, false) + 16
	}
	for _, known := range colours {
		if slices.ContainsFunc(c.steps, func(r row) bool { return r.kind == known.kind && r.err == "" }) {
			entry(known.fill, known.kind)
		}
	}
	if slices.ContainsFunc(c.steps, func(r row) bool { return r.err != "" }) {
		entry(colourFailed, "failed")
	}
}

func (c *canvas) axis() {
	for i, r := range c.steps {
		c.rect(svgMargin-8, c.tops[i], c.width-2*svgMargin+16, svgRow, 3, `fill="`+band(i)+`"`)
		if r.depth == 0 && i > 0 {
			y := c.tops[i] - svgGap/2
			c.line(svgMargin-8, y, c.width-svgMargin+8, y, "#dfe3e8")
		}
	}
	for _, tick := range ticks(c.total, 10) {
		x := c.x(tick.at)
		c.line(x, c.top-6, x, c.bottom, "#d3d8df")
		anchor := "middle"
		if half := textWidth(tick.label, labelSize, false) / 2; x+half > c.width-4 {
			anchor = "end"
		}
		c.text(x, c.top-12, labelSize, tick.label, `text-anchor="`+anchor+`" fill="#5b6675"`)
	}
}

func (c *canvas) row(i int, r row) {
	mid := c.tops[i] + svgRow/2
	base := mid + 4.2
	indent := float64(r.depth * svgIndent)
	fill, bold, textColour, weight := colour(r.kind), r.depth == 0, "#3a4553", "400"
	if bold {
		textColour, weight = "#1c2430", "600"
	}
	if r.err != "" {
		fill, textColour = colourFailed, colourFailed
	}
	c.out.WriteString("<g><title>" + escape(r.name+": "+r.label()+human.When(r.err != "", "\n"+r.err)) + "</title>\n")
	style := `font-weight="` + weight + `" fill="` + textColour + `"`
	name := fitText(r.name, c.left-18-svgMargin-indent, textSize, bold)
	c.text(svgMargin+indent, base, textSize, name, style)

	from, to := c.x(r.from), c.x(r.to)
	to = max(to, from+2)
	shape := `fill="` + fill + `"`
	switch {
	case r.running:
		shape = `fill="` + tint(fill) + `" stroke="` + fill + `" stroke-dasharray="4 3"`
	case r.parent:
		shape = `fill="` + tint(fill) + `"`
	}
	c.rect(from, mid-svgBar/2.0, to-from, svgBar, 2, shape)
	c.label(r, from, to, base, band(i))
	c.out.WriteString("</g>\n")
}

// label draws a label to the right of its bar or, if there is no room, inside it or to its left.
func (c *canvas) label(r row, from, to, base float64, background string) {
	label := fitText(r.label(), labelMax, labelSize, false)
	width := textWidth(label, labelSize, false)
	dark, light := `fill="#3a4553"`, `fill="#ffffff"`
	if r.err != "" {
		dark = `fill="` + colourFailed + `"`
	}
	// The halo keeps grid lines from crossing the text.
	halo := ` stroke="` + background + `" stroke-width="3" stroke-linejoin="round" paint-order="stroke"`
	switch {
	case to+labelGap+width <= c.left+svgChart:
		c.text(to+labelGap, base, labelSize, label, dark+halo)
	case to-from >= width+2*labelGap:
		textColour := light
		if r.parent || r.running {
			textColour = dark
		}
		c.text(to-labelGap, base, labelSize, label, `text-anchor="end" `+textColour)
	default:
		c.text(from-labelGap, base, labelSize, label, `text-anchor="end" `+dark+halo)
	}
}

// wrapFailures returns the errors as wrapped lines, for viewers that show no tooltips.
func (c *canvas) wrapFailures(width float64) (lines []string) {
	measure := func(s string) float64 { return textWidth(s, textSize, false) }
	for i, isCause := range rootCauses(c.steps) {
		if isCause {
			lines = append(lines, human.Wrap(c.steps[i].name+": "+c.steps[i].err, width-18, measure)...)
		}
	}
	if len(lines) == 0 && c.tl.Root.Error != "" {
		lines = human.Wrap(human.OneLine(c.tl.Root.Error), width-18, measure)
	}
	return lines
}

func (c *canvas) errors() {
	y := c.bottom + 26
	for _, line := range c.failures {
		if !strings.HasPrefix(line, " ") {
			c.rect(svgMargin, y-8.5, 8, 8, 2, `fill="`+colourFailed+`"`)
		}
		c.text(svgMargin+14, y, textSize, strings.TrimSpace(line), `fill="#3a4553"`)
		y += 18
	}
}

// finish wraps the drawing in its svg element and background.
func (c *canvas) finish() []byte {
	height := c.bottom + 24
	if n := len(c.failures); n > 0 {
		height += 12 + float64(n)*18
	}
	size := fmt.Sprintf(`width="%s" height="%s"`, num(c.width), num(height))
	var out bytes.Buffer
	fmt.Fprintf(&out, "<svg xmlns=\"http://www.w3.org/2000/svg\" %s viewBox=\"0 0 %s %s\" "+
		"font-family=\"system-ui, -apple-system, 'Segoe UI', Roboto, 'DejaVu Sans', sans-serif\">\n",
		size, num(c.width), num(height))
	fmt.Fprintf(&out, "<rect %s fill=\"#ffffff\"/>\n", size)
	out.Write(c.out.Bytes())
	out.WriteString("</svg>\n")
	return out.Bytes()
}

func (c *canvas) text(x, y, size float64, s, style string) {
	fmt.Fprintf(&c.out, "<text x=\"%s\" y=\"%s\" font-size=\"%s\" %s>%s</text>\n", num(x), num(y), num(size), style, escape(s))
}

func (c *canvas) rect(x, y, w, h, r float64, style string) {
	fmt.Fprintf(&c.out, "<rect x=\"%s\" y=\"%s\" width=\"%s\" height=\"%s\" rx=\"%s\" %s/>\n",
		num(x), num(y), num(w), num(h), num(r), style)
}

func (c *canvas) line(x1, y1, x2, y2 float64, stroke string) {
	fmt.Fprintf(&c.out, "<line x1=\"%s\" y1=\"%s\" x2=\"%s\" y2=\"%s\" stroke=\"%s\"/>\n", num(x1), num(y1), num(x2), num(y2), stroke)
}

// num formats a coordinate to a tenth of a pixel.
func num(v float64) string {
	return strings.TrimSuffix(strconv.FormatFloat(v, 'f', 1, 64), ".0")
}

func escape(s string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(s)) // a strings.Builder does not fail
	return b.String()
}
