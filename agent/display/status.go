package status

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"rekindle/agent/reasons"
)

const changedInText = 8 // paths and units of the last apply that the table names

// Text writes the status in human-readable form. Set color for terminals.
func (s *Status) Text(w io.Writer, color bool) error {
	_, err := w.Write(s.text(color, time.Now()))
	return err
}

// page buffers the text output.
type page struct {
	bytes.Buffer
	color bool
	now   time.Time
}

func (s *Status) text(color bool, now time.Time) []byte {
	p := &page{color: color, now: now}
	s.headline(p)
	fmt.Fprintln(p)
	p.fields(math.Inf(1), func(line field) { s.facts(p, line) })
	p.section("WAITING FOR", len(s.Waits), func(w io.Writer) {
		for _, wait := range s.Waits {
			left := p.span(wait.Deadline.Sub(now)) + " left"
			switch {
			case wait.Deadline.IsZero():
				left = "no deadline"
			case wait.Deadline.Before(now):
				left = "overdue"
			}
			last := when(wait.Last != "", "last: "+oneLine(wait.Last))
			fmt.Fprintf(w, "  %s\t%s\tfor %s\t%s\t%s\n", oneLine(wait.Name), oneLine(wait.For), p.age(wait.Since), left, last)
		}
	})
	if s.Discovery != nil {
		p.discovery(s.Discovery)
	}
	for i := range s.Etcd {
		p.etcd(&s.Etcd[i])
	}
	s.addons(p)
	p.section("UNITS", len(s.Units), func(w io.Writer) {
		for _, unit := range s.Units {
			since := when(!unit.Since.IsZero(), "for "+p.age(unit.Since))
			fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", p.unit(unit.State), oneLine(unit.Name), since, oneLine(unit.Message))
		}
	})
	p.section("WARNINGS", len(s.Warnings), func(w io.Writer) {
		for _, warning := range s.Warnings {
			fmt.Fprintf(w, "  %s: %s\n", p.paint("33", oneLine(string(warning.Reason))), oneLine(warning.Message))
			if warning.Hint != "" {
				fmt.Fprintf(w, "    what to do: %s\n", oneLine(warning.Hint))
			}
		}
	})
	return p.Bytes()
}

func (s *Status) headline(p *page) {
	paint := map[State]string{StateReady: "1;32", StateBooting: "1;36", StateDegraded: "1;33", StateFailed: "1;31"}
	head := p.paint(paint[s.State], strings.ToUpper(oneLine(string(s.State)))) + "  " + nodeTitle(s.Identity)
	if s.Stale != nil {
		head = p.paint("1;31", "STALE") + "  was " + oneLine(string(s.State)) + "  " + nodeTitle(s.Identity)
	}
	fmt.Fprintf(p, "%s  since %s (%s)\n", head, formatTime(s.Since), p.age(s.Since))
	if s.Stale != nil {
		p.reason(s.Stale.Reason, s.Stale.Message, s.Stale.Hint)
	}
	if s.State != StateReady {
		p.reason(s.Reason, s.Message, s.Hint)
	}
}

func (p *page) reason(reason reasons.Reason, message, hint string) {
	fmt.Fprintf(p, "  %s%s\n", oneLine(string(reason)), when(message != "", ": "+oneLine(message)))
	if hint != "" {
		fmt.Fprintf(p, "  %s %s\n", p.paint("1", "what to do:"), oneLine(hint))
	}
}

// facts prints the single-value lines.
func (s *Status) facts(p *page, line field) {
	line("node", list(s.Identity.Node, s.Identity.Region, s.Identity.Partition))
	if n := s.Node; n != nil {
		line("kubernetes", n.summary(p))
		line("kubernetes", formatHint(n.Hint))
	}
	line("agent", list("rekindle "+s.Agent.Version, s.Agent.state(), "started "+formatTime(s.Agent.Started)))
	if s.Boot.Ready.IsZero() {
		line("boot", list("began "+formatTime(s.Boot.Started), "not ready yet"))
	} else {
		line("boot", list("ready after "+Duration(inSeconds(s.Boot.Seconds)), "at "+formatTime(s.Boot.Ready)))
	}
	for _, source := range s.Boot.Sources {
		line("config", source.Layer+": "+source.From)
	}
	line("assets", s.Assets.summary())
	for _, mirror := range s.Assets.Mirrors {
		line("assets", "also "+mirror)
	}
	if a := s.Apply; !a.At.IsZero() {
		line("applied", fmt.Sprintf("%s, %s in %s", formatTime(a.At), count(a.Changes, "change", "changes"), Duration(inSeconds(a.Seconds))))
		for _, changed := range a.Changed[:min(len(a.Changed), changedInText)] {
			line("applied", changed)
		}
		line("applied", when(a.Changes > changedInText, fmt.Sprintf("and %d more", a.Changes-changedInText)))
	}
	for _, authority := range s.Authorities {
		line("authorities", authority.summary())
	}
	line("certificates", certificateSummary(s.Certificates, p))
	line("join server", s.Join.summary(p))
	if n := s.Network; n != nil {
		line("pod network", list(n.Mode, strings.Join(n.Pods, " "), n.Config))
	}
	line("add-ons", s.addonSummary())
}

func (a Agent) state() string {
	if a.Stopped.IsZero() {
		return fmt.Sprintf("pid %d", a.PID)
	}
	return "ended " + formatTime(a.Stopped) + when(a.Once, " as it was told to")
}

func (a Assets) summary() string {
	if a.Source == "" {
		return ""
	}
	trust := "verified, not signed"
	switch {
	case !a.Verified:
		trust = "NOT VERIFIED"
	case a.Signed:
		trust = "signed"
	}
	return list(a.Source, trust, when(a.Stale, "manifest from the cache"), fmt.Sprintf("%d objects", a.Objects), Bytes(a.Bytes),
		Bytes(a.Fetched)+" fetched")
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
			for _, part := range wrap(oneLine(text), width, runes) {
				fmt.Fprintf(w, "  %s\t%s\n", when(name != last, name), part)
				last = name
			}
		})
	})
}

func (p *page) unit(state string) string {
	paint := "33"
	switch state {
	case "active":
		paint = "32"
	case "failed":
		paint = "31"
	}
	return p.paint(paint, fmt.Sprintf("%-12s", oneLine(state))) // all colour codes have the same length, so columns stay aligned
}

func (p *page) age(since time.Time) string { return p.span(p.now.Sub(since)) }

// span formats a duration to the second. More precision would be out of date before it is read.
func (p *page) span(d time.Duration) string {
	if d = d.Round(time.Second); d < time.Minute {
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	}
	return Duration(d)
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
