package timeline

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"rekindle/agent/status/progress"
	"rekindle/internal/human"
)

// Canvas dimensions, in pixels. A label of labelMax always fits beside or inside its bar, because either the bar or the space on one side
// of it is at least a third of the chart.
const (
	svgFold   = 64 // siblings that each get a row
	svgMargin = 28
	svgChart  = 960
	svgNames  = 360 // at most
	svgIndent = 14
	svgRow    = 22
	svgBar    = 13
	svgGap    = 6 // before each step of the first level
	labelGap  = 6
	labelMax  = svgChart/3 - 2*labelGap

	titleSize, textSize, labelSize = 19, 12.5, 11.5
)

const colourFailed = "#cf3030"

// band returns a row's background colour. The stripes lead the eye from a name to its bar.
func band(i int) string {
	if i%2 == 0 {
		return "#f5f6f8"
	}
	return "#ffffff"
}

// tint returns a lighter, opaque version of a colour, for steps that have children.
func tint(fill string) string {
	var r, g, b int
	if _, err := fmt.Sscanf(fill, "#%02x%02x%02x", &r, &g, &b); err != nil {
		return fill
	}
	light := func(v int) int { return v + (255-v)*64/100 }
	return fmt.Sprintf("#%02x%02x%02x", light(r), light(g), light(b))
}

// DrawSVG draws a timeline as a self-contained image without scripts, fonts or style sheets. The output is deterministic.
func DrawSVG(w io.Writer, tl *progress.Timeline) error {
	s := tl.Snapshot()
	rows, total := flattenTimeline(s, svgFold)
	c := newCanvas(s, rows, total)
	c.head()
	c.axis()
	for i, r := range rows {
		c.row(i, r)
	}
	c.errors()
	_, err := w.Write(c.finish())
	return err
}

// textWidth estimates the width of s generously. The viewer's font is unknown, so it assumes DejaVu Sans, the widest common one.
func textWidth(s string, size float64, bold bool) float64 {
	em := 0.0
	for _, r := range s {
		switch {
		case r == 'm' || r == 'w' || r == 'M' || r == 'W' || r == '%' || r == '@':
			em += 0.98
		case r == 'i' || r == 'j' || r == 'l' || r == ' ' || r == '.' || r == ',' || r == ':' || r == ';' || r == '·':
			em += 0.34
		case r == 'f' || r == 't' || r == 'r' || r == '-' || r == '/' || r == '(' || r == ')' || r == 'I':
			em += 0.42
		case 'A' <= r && r <= 'Z':
			em += 0.72
		case r > 0x2e80: // East Asian
			em += 1.05
		default:
			em += 0.64
		}
	}
	if bold {
		em *= 1.1
	}
	return em * size
}

// fitText shortens s until it is at most width pixels wide.
func fitText(s string, width, size float64, bold bool) string {
	return human.Fit(s, width, func(s string) float64 { return textWidth(s, size, bold) })
}

// Kinds of step, which determine the colour.
const (
	kindIMDS   = "imds"
	kindAWS    = "aws"
	kindConfig = "config"
	kindAssets = "assets"
	kindFiles  = "files"
	kindUnits  = "units"
	kindEtcd   = "etcd"
	kindWaits  = "waits"
	kindOther  = "other"
)

// colours lists each kind's colour and the first words of its step names. The colours also differ in lightness, so that neighbours are
// distinguishable in greyscale.
var colours = []struct{ kind, fill, words string }{
	{kindIMDS, "#7b61c4", "imds token identity tags facts"},
	{kindAWS, "#d9822b", "aws ec2 sts ssm route53 autoscaling"},
	{kindConfig, "#546a7b", "config user-data check role roles"},
	{kindAssets, "#2f74c0", "assets store manifest objects s3"},
	{kindEtcd, "#0e8f96", "etcd"},
	{kindFiles, "#4a9653", "files dirs volumes certs plan render disk"},
	{kindUnits, "#b0820a", "units unit systemd"},
	{kindWaits, "#9aa4b1", "wait waits waiting"},
	{kindOther, "#7d8590", ""},
}

func colour(kind string) string {
	for _, c := range colours {
		if c.kind == kind {
			return c.fill
		}
	}
	return ""
}

// kindOf derives a step's kind from the first word of its name. Except for waits, children inherit their parent's kind if it is known,
// because an asset may be called etcd.
func kindOf(parent, name string) string {
	word, _, _ := strings.Cut(strings.ToLower(name), " ")
	word = strings.TrimRight(word, ":")
	kind := kindOther
	for _, c := range colours {
		if slices.Contains(strings.Fields(c.words), word) {
			kind = c.kind
		}
	}
	if kind != kindWaits && parent != "" && parent != kindOther && parent != kindWaits {
		return parent
	}
	return kind
}
