package storm

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"os"
	"slices"
	"strings"
	"time"

	"rekindle/test/storm/witness"
)

//go:embed page.html
var pageHTML string

// section is a group of lanes on the page's time axis.
type section struct {
	Name  string
	Lanes []*lane
	axis  witness.Span
}

type lane struct {
	Name string
	Bars []bar
}

// bar is a span. Left and Width are percent of the axis.
type bar struct {
	Left, Width      float64
	Class, Text, Tip string
}

// add puts a bar into a lane, which it creates if need be.
func (s *section) add(name string, span witness.Span, b bar) {
	i := slices.IndexFunc(s.Lanes, func(l *lane) bool { return l.Name == name })
	if i < 0 {
		i, s.Lanes = len(s.Lanes), append(s.Lanes, &lane{Name: name})
	}

	percent := func(t time.Time) float64 {
		return float64(t.Sub(s.axis.From).Milliseconds()*1e5/s.axis.Length().Milliseconds()) / 1e3
	}
	b.Left, b.Width = percent(span.From), percent(span.To)-percent(span.From)
	b.Tip = fmt.Sprintf("%s, for %s\n%s", span.From.Format(time.TimeOnly), span.Length().Round(100*time.Millisecond), b.Tip)
	s.Lanes[i].Bars = append(s.Lanes[i].Bars, b)
}

func (r *Report) writePage(path string) error {
	page, err := template.New("page").Parse(pageHTML)
	if err != nil {
		return err
	}

	var text bytes.Buffer
	err = page.Execute(&text, map[string]any{
		"Report":   r,
		"Width":    int(r.Seen.Length().Seconds() / 2), // pixels
		"Sections": []*section{r.timeSection(), r.eventSection(), r.witnessSection(), r.nodeSection(), r.levelSection()},
	})
	if err != nil {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}

// tick returns the time between two labels of the axis.
func (r *Report) tick() time.Duration {
	return min(r.Seen.Length()/15, 2*time.Minute).Truncate(time.Minute) + time.Minute
}

func (r *Report) timeSection() *section {
	s := &section{Name: "Time", axis: r.Seen.Span}
	for at := s.axis.From.Truncate(time.Minute).Add(time.Minute); at.Before(s.axis.To); at = at.Add(r.tick()) {
		s.add("clock", witness.Span{From: at, To: at.Add(r.tick())}, bar{Class: "label", Text: at.Format("15:04")})
	}
	for i, p := range r.Passages {
		s.add("fronts", p.Span, bar{Class: classOf(p.Planned), Text: fmt.Sprint(i + 1), Tip: p.Front.String()})
	}
	for _, stall := range r.Seen.Stalls {
		s.add("the host is too busy", stall, bar{Class: "degraded"})
	}
	return s
}

func classOf(planned bool) string {
	if planned {
		return "planned"
	}
	return "fault"
}

func (r *Report) eventSection() *section {
	s := &section{Name: "Events", axis: r.Seen.Span}
	for _, h := range slices.SortedFunc(slices.Values(r.Happenings), func(a, b *Happening) int { return a.Span.From.Compare(b.Span.From) }) {
		b := bar{Class: classOf(kindOf(h.Event).planned), Tip: h.String()}
		if h.LeftOut {
			b.Class = "booting"
		}
		s.add(h.Kind, h.Span, b)
	}
	return s
}

func (r *Report) witnessSection() *section {
	s, known := &section{Name: "Witnesses", axis: r.Seen.Span}, map[string]bool{}
	for _, o := range r.Seen.Observations {
		if !known[o.Witness] {
			known[o.Witness] = true
			s.add(o.Witness, s.axis, bar{Class: "ready"})
		}
		if strings.Contains(o.Witness, "writer") && o.Length() > witness.LongestWrite {
			s.add(o.Witness, o.Span, bar{Class: "degraded", Tip: "slow"})
		}
	}
	for _, o := range r.Seen.Sufferings() {
		s.add(o.Witness, o.Span, bar{Class: "failed", Tip: o.Error})
	}
	slices.SortFunc(s.Lanes, func(a, b *lane) int { return strings.Compare(a.Name, b.Name) })

	s.add("rekindle status", s.axis, bar{Class: "ready"})
	for i, v := range r.Seen.Verdicts {
		if !v.Healthy && i+1 < len(r.Seen.Verdicts) {
			s.add("rekindle status", witness.Span{From: v.At, To: r.Seen.Verdicts[i+1].At}, bar{Class: "degraded", Tip: cmp.Or(v.Said, "no answer")})
		}
	}
	return s
}

func (r *Report) nodeSection() *section {
	s := &section{Name: "Nodes", axis: r.Seen.Span}
	for _, state := range r.States {
		s.add(state.Node, state.Span, bar{Class: state.State, Tip: state.State + " " + state.Why})
	}
	return s
}

func (r *Report) levelSection() *section {
	s := &section{Name: "Levels", axis: r.Seen.Span}
	var shown witness.Span
	for _, l := range r.Levels {
		if l.At.Before(shown.To) {
			continue
		}
		shown = witness.Span{From: l.At, To: l.At.Add(r.tick())}
		s.add("largest agent, MiB", shown, bar{Class: "label", Text: fmt.Sprint(l.Memory)})
		s.add("fullest disk, MiB", shown, bar{Class: "label", Text: fmt.Sprint(l.Disk)})
		s.add("backups in the store", shown, bar{Class: "label", Text: fmt.Sprint(l.Backups)})
		s.add("their objects", shown, bar{Class: "label", Text: fmt.Sprint(l.BackupObjects)})
		s.add("records in the store", shown, bar{Class: "label", Text: fmt.Sprint(l.Records)})
	}
	return s
}
