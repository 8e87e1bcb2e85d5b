// Package display formats a node's status for people: the output of `rekindle status`, and the console line at the end of a boot.
package display

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
)

const changedInText = 8 // paths and units of the last apply that the table names

// WriteStatus writes s in human-readable form. Set color for terminals.
func WriteStatus(w io.Writer, s *status.Status, color bool) error {
	_, err := w.Write(statusText(s, color, time.Now()))
	return err
}

func statusText(s *status.Status, color bool, now time.Time) []byte {
	p := &printer{Page: human.Page{Color: color}, now: now}
	p.headline(s)
	fmt.Fprintln(p)
	p.Fields(math.Inf(1), func(line human.Field) { p.overview(s, line) })
	p.Section("WAITING FOR", len(s.Waits), func(w io.Writer) {
		for _, wait := range s.Waits {
			left := p.span(wait.Deadline.Sub(now)) + " left"
			switch {
			case wait.Deadline.IsZero():
				left = "no deadline"
			case wait.Deadline.Before(now):
				left = "overdue"
			}
			last := human.When(wait.Last != "", "last: "+human.OneLine(wait.Last))
			fmt.Fprintf(w, "  %s\t%s\tfor %s\t%s\t%s\n", human.OneLine(wait.Name), human.OneLine(wait.For), p.age(wait.Since), left, last)
		}
	})
	if s.Discovery != nil {
		p.discovery(s.Discovery)
	}
	for i := range s.Etcd {
		p.etcd(&s.Etcd[i])
	}
	p.failedAddons(s)
	p.Section("UNITS", len(s.Units), func(w io.Writer) {
		for _, unit := range s.Units {
			since := human.When(!unit.Since.IsZero(), "for "+p.age(unit.Since))
			fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", p.unit(unit.State), human.OneLine(unit.Name), since, human.OneLine(unit.Message))
		}
	})
	p.Section("WARNINGS", len(s.Warnings), func(w io.Writer) {
		for _, warning := range s.Warnings {
			fmt.Fprintf(w, "  %s: %s\n", p.Paint("33", human.OneLine(string(warning.Reason))), human.OneLine(warning.Message))
			if warning.Hint != "" {
				fmt.Fprintf(w, "    what to do: %s\n", human.OneLine(warning.Hint))
			}
		}
	})
	return p.Bytes()
}

func (p *printer) headline(s *status.Status) {
	paint := map[status.State]string{status.StateReady: "1;32", status.StateBooting: "1;36", status.StateDegraded: "1;33", status.StateFailed: "1;31"}
	head := p.Paint(paint[s.State], strings.ToUpper(human.OneLine(string(s.State)))) + "  " + s.Identity.Title()
	if s.Stale != nil {
		head = p.Paint("1;31", "STALE") + "  was " + human.OneLine(string(s.State)) + "  " + s.Identity.Title()
	}
	fmt.Fprintf(p, "%s  since %s (%s)\n", head, human.Time(s.Since), p.age(s.Since))
	if s.Stale != nil {
		p.reason(s.Stale.Reason, s.Stale.Message, s.Stale.Hint)
	}
	if s.State != status.StateReady {
		p.reason(s.Reason, s.Message, s.Hint)
	}
}

func (p *printer) reason(reason reasons.Reason, message, hint string) {
	fmt.Fprintf(p, "  %s%s\n", human.OneLine(string(reason)), human.When(message != "", ": "+human.OneLine(message)))
	if hint != "" {
		fmt.Fprintf(p, "  %s %s\n", p.Paint("1", "what to do:"), human.OneLine(hint))
	}
}

// overview prints the single-value lines.
func (p *printer) overview(s *status.Status, line human.Field) {
	line("node", human.List(s.Identity.Node, s.Identity.Region, s.Identity.Partition))
	if n := s.Node; n != nil {
		line("kubernetes", p.nodeSummary(n))
		line("kubernetes", formatHint(n.Hint))
	}
	line("agent", human.List("rekindle "+s.Agent.Version, agentState(s.Agent), "started "+human.Time(s.Agent.Started)))
	if s.Boot.Ready.IsZero() {
		line("boot", human.List("began "+human.Time(s.Boot.Started), "not ready yet"))
	} else {
		line("boot", human.List("ready after "+human.Seconds(s.Boot.Seconds), "at "+human.Time(s.Boot.Ready)))
	}
	for _, source := range s.Boot.Sources {
		line("config", source.Layer+": "+source.From)
	}
	line("assets", assetsSummary(s.Assets))
	for _, mirror := range s.Assets.Mirrors {
		line("assets", "also "+mirror)
	}
	line("publication", publicationSummary(s.Rollout))
	line("store check", storeCheckSummary(s.StoreCheck))
	if a := s.Apply; !a.At.IsZero() {
		line("applied", fmt.Sprintf("%s, %s in %s", human.Time(a.At), human.Count(a.Changes, "change", "changes"), human.Seconds(a.Seconds)))
		for _, changed := range a.Changed[:min(len(a.Changed), changedInText)] {
			line("applied", changed)
		}
		line("applied", human.When(a.Changes > changedInText, fmt.Sprintf("and %d more", a.Changes-changedInText)))
	}
	for _, authority := range s.Authorities {
		line("authorities", authoritySummary(authority))
	}
	line("certificates", p.certificateSummary(s.Certificates))
	line("join server", p.joinSummary(s.Join))
	if n := s.Network; n != nil {
		room := human.When(n.Capacity > 0, "room for "+human.Count(n.Capacity, "node", "nodes"))
		line("pod network", human.List(n.Mode, strings.Join(n.Pods, " "), room, n.Config))
	}
	line("add-ons", addonSummary(s))
}

func storeCheckSummary(c *status.StoreCheck) string {
	if c == nil {
		return ""
	}
	return human.List(
		human.When(!c.At.IsZero(), human.Time(c.At)+", "+human.Count(c.Objects, "object", "objects")),
		human.When(!c.At.IsZero() || c.Faults > 0, human.Count(c.Faults, "fault", "faults")),
		human.When(c.Unknown != "", "now unknown: "+c.Unknown))
}

func agentState(a status.Agent) string {
	if a.Stopped.IsZero() {
		return fmt.Sprintf("pid %d", a.PID)
	}
	return "ended " + human.Time(a.Stopped) + human.When(a.Once, " (--once)")
}

func assetsSummary(a status.Assets) string {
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
	return human.List(a.Source, trust, human.When(a.Stale, "manifest from the cache"), fmt.Sprintf("%d objects", a.Objects), human.Bytes(a.Bytes),
		human.Bytes(a.Fetched)+" fetched")
}

// publicationSummary returns a line such as "7 (f35c734e67cb), the newest is 0a1b2c3d4e5f, waits: other nodes have their turn".
func publicationSummary(r *status.Rollout) string {
	if r == nil {
		return ""
	}
	runs := r.Publication
	if r.Serial > 0 {
		runs = fmt.Sprintf("%d (%s)", r.Serial, r.Publication)
	}
	return human.List(runs, human.When(r.Newest != "", "the newest is "+r.Newest), human.When(r.Phase != "", "trial: "+r.Phase),
		human.When(r.Waits != "", "waits: "+r.Waits))
}

func (p *printer) unit(state string) string {
	paint := cmp.Or(map[string]string{"active": "32", "failed": "31"}[state], "33")
	return p.Paint(paint, fmt.Sprintf("%-12s", human.OneLine(state))) // all colour codes have the same length, so columns stay aligned
}

// nodeSummary returns the Node's line in the status table.
func (p *printer) nodeSummary(n *status.Node) string {
	state := "Ready for " + p.age(n.Since)
	if !n.Ready {
		state = "NOT READY for " + p.age(n.Since) + ", " + string(n.Reason) + ": " + n.Message
	}
	return human.List(state, human.When(n.Unschedulable, "cordoned"), human.When(len(n.Taints) > 0, "taints "+strings.Join(n.Taints, " ")))
}
