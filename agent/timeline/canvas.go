package timeline

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rekindle/agent/human"
	"rekindle/agent/progress"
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
	d := &canvas{tl: tl, steps: rows, total: total, top: 134}
	names := 90.0
	y := d.top
	for i, r := range rows {
		names = max(names, float64(r.depth*svgIndent)+textWidth(r.name, textSize, r.depth == 0))
		if r.depth == 0 && i > 0 {
			y += svgGap
		}
		d.tops = append(d.tops, y)
		y += svgRow
	}
	d.bottom = y + 4
	d.left = svgMargin + min(names, svgNames) + 18
	d.width = d.left + svgChart + svgMargin
	d.failures = d.wrapFailures(d.width - 2*svgMargin)
	return d
}

func (d *canvas) x(at time.Duration) float64 {
	return d.left + float64(at)/float64(d.total)*svgChart
}

func (d *canvas) head() {
	title := "Boot of " + titleOf(d.tl, d.total)
	if rest, nobody := strings.CutPrefix(title, "Boot of boot "); nobody {
		title = "Boot " + rest
	}
	fill := "#1c2430"
	if d.tl.Root.Error != "" {
		fill = colourFailed
	}
	d.text(svgMargin, 40, titleSize, fitText(title, d.width-2*svgMargin, titleSize, true), `font-weight="600" fill="`+fill+`"`)
	subtitle := "began " + d.tl.Root.Start.UTC().Format("2006-01-02 15:04:05.000 UTC")
	if n := d.tl.Root.Total(); n > 0 {
		subtitle += " · " + human.Bytes(n) + " over the network"
	}
	d.text(svgMargin, 61, textSize, subtitle, `fill="#5b6675"`)
	d.legend()
}

// legend names only the colours that are in the picture.
func (d *canvas) legend() {
	x := float64(svgMargin)
	entry := func(fill, label string) {
		d.rect(x, 73.5, 11, 11, 2.5, `fill="`+fill+`"`)
		d.text(x+17, 83, labelSize, label, `fill="#3a4553"`)
		x += 17 + textWidth(label, labelSize, false) + 16
	}
	for _, c := range colours {
		if slices.ContainsFunc(d.steps, func(r row) bool { return r.kind == c.kind && r.err == "" }) {
			entry(c.fill, c.kind)
		}
	}
	if slices.ContainsFunc(d.steps, func(r row) bool { return r.err != "" }) {
		entry(colourFailed, "failed")
	}
}

func (d *canvas) axis() {
	for i, r := range d.steps {
		d.rect(svgMargin-8, d.tops[i], d.width-2*svgMargin+16, svgRow, 3, `fill="`+band(i)+`"`)
		if r.depth == 0 && i > 0 {
			y := d.tops[i] - svgGap/2
			d.line(svgMargin-8, y, d.width-svgMargin+8, y, "#dfe3e8")
		}
	}
	for _, tick := range ticks(d.total, 10) {
		x := d.x(tick.at)
		d.line(x, d.top-6, x, d.bottom, "#d3d8df")
		anchor := "middle"
		if half := textWidth(tick.label, labelSize, false) / 2; x+half > d.width-4 {
			anchor = "end"
		}
		d.text(x, d.top-12, labelSize, tick.label, `text-anchor="`+anchor+`" fill="#5b6675"`)
	}
}

func (d *canvas) row(i int, r row) {
	mid := d.tops[i] + svgRow/2
	base := mid + 4.2
	indent := float64(r.depth * svgIndent)
	fill, bold, ink, weight := colour(r.kind), r.depth == 0, "#3a4553", "400"
	if bold {
		ink, weight = "#1c2430", "600"
	}
	if r.err != "" {
		fill, ink = colourFailed, colourFailed
	}
	d.out.WriteString("<g><title>" + escape(r.name+": "+r.label()+human.When(r.err != "", "\n"+r.err)) + "</title>\n")
	style := `font-weight="` + weight + `" fill="` + ink + `"`
	name := fitText(r.name, d.left-18-svgMargin-indent, textSize, bold)
	d.text(svgMargin+indent, base, textSize, name, style)

	from, to := d.x(r.from), d.x(r.to)
	to = max(to, from+2)
	shape := `fill="` + fill + `"`
	switch {
	case r.running:
		shape = `fill="` + tint(fill) + `" stroke="` + fill + `" stroke-dasharray="4 3"`
	case r.parent:
		shape = `fill="` + tint(fill) + `"`
	}
	d.rect(from, mid-svgBar/2.0, to-from, svgBar, 2, shape)
	d.label(r, from, to, base, band(i))
	d.out.WriteString("</g>\n")
}

// label draws a label to the right of its bar or, if there is no room, inside it or to its left.
func (d *canvas) label(r row, from, to, base float64, ground string) {
	label := fitText(r.label(), labelMax, labelSize, false)
	width := textWidth(label, labelSize, false)
	dark, light := `fill="#3a4553"`, `fill="#ffffff"`
	if r.err != "" {
		dark = `fill="` + colourFailed + `"`
	}
	// The halo keeps grid lines from crossing the text.
	halo := ` stroke="` + ground + `" stroke-width="3" stroke-linejoin="round" paint-order="stroke"`
	switch {
	case to+labelGap+width <= d.left+svgChart:
		d.text(to+labelGap, base, labelSize, label, dark+halo)
	case to-from >= width+2*labelGap:
		ink := light
		if r.parent || r.running {
			ink = dark
		}
		d.text(to-labelGap, base, labelSize, label, `text-anchor="end" `+ink)
	default:
		d.text(from-labelGap, base, labelSize, label, `text-anchor="end" `+dark+halo)
	}
}

// wrapFailures returns the errors as wrapped lines, for viewers that show no tooltips.
func (d *canvas) wrapFailures(width float64) (lines []string) {
	measure := func(s string) float64 { return textWidth(s, textSize, false) }
	for i, own := range rootCauses(d.steps) {
		if own {
			lines = append(lines, human.Wrap(d.steps[i].name+": "+d.steps[i].err, width-18, measure)...)
		}
	}
	if len(lines) == 0 && d.tl.Root.Error != "" {
		lines = human.Wrap(human.OneLine(d.tl.Root.Error), width-18, measure)
	}
	return lines
}

func (d *canvas) errors() {
	y := d.bottom + 26
	for _, line := range d.failures {
		if !strings.HasPrefix(line, " ") {
			d.rect(svgMargin, y-8.5, 8, 8, 2, `fill="`+colourFailed+`"`)
		}
		d.text(svgMargin+14, y, textSize, strings.TrimSpace(line), `fill="#3a4553"`)
		y += 18
	}
}

// finish wraps the drawing in its svg element and background.
func (d *canvas) finish() []byte {
	height := d.bottom + 24
	if n := len(d.failures); n > 0 {
		height += 12 + float64(n)*18
	}
	size := fmt.Sprintf(`width="%s" height="%s"`, num(d.width), num(height))
	var out bytes.Buffer
	fmt.Fprintf(&out, "<svg xmlns=\"http://www.w3.org/2000/svg\" %s viewBox=\"0 0 %s %s\" "+
		"font-family=\"system-ui, -apple-system, 'Segoe UI', Roboto, 'DejaVu Sans', sans-serif\">\n",
		size, num(d.width), num(height))
	fmt.Fprintf(&out, "<rect %s fill=\"#ffffff\"/>\n", size)
	out.Write(d.out.Bytes())
	out.WriteString("</svg>\n")
	return out.Bytes()
}

func (d *canvas) text(x, y, size float64, s, style string) {
	fmt.Fprintf(&d.out, "<text x=\"%s\" y=\"%s\" font-size=\"%s\" %s>%s</text>\n", num(x), num(y), num(size), style, escape(s))
}

func (d *canvas) rect(x, y, w, h, r float64, style string) {
	fmt.Fprintf(&d.out, "<rect x=\"%s\" y=\"%s\" width=\"%s\" height=\"%s\" rx=\"%s\" %s/>\n",
		num(x), num(y), num(w), num(h), num(r), style)
}

func (d *canvas) line(x1, y1, x2, y2 float64, stroke string) {
	fmt.Fprintf(&d.out, "<line x1=\"%s\" y1=\"%s\" x2=\"%s\" y2=\"%s\" stroke=\"%s\"/>\n", num(x1), num(y1), num(x2), num(y2), stroke)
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
