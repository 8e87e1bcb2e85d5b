package storm

import (
	"fmt"
	"strings"
	"time"

	"rekindle/test/storm/witness"
)

// Report is what happened in a storm.
type Report struct {
	Title      string
	Traits     Traits
	Findings   []string // the broken promises
	Passages   []Passage
	Happenings []*Happening
	States     []State
	Outages    []Outage
	Levels     []Level
	Routine    Routine
	Restores   []witness.Restore
	Seen       witness.Testimony
	Replaced   int // machines
}

func (r *Report) String() string {
	happened, longest := 0, time.Duration(0)
	for _, h := range r.Happenings {
		if !h.LeftOut {
			happened++
		}
	}
	for _, p := range r.Passages {
		longest = max(longest, p.Healing)
	}
	return fmt.Sprintf("%d broken promises in %s: %d fronts, %d events (%d more left out), %d machines replaced, whole again within %s; %s; %s",
		len(r.Findings), r.Seen.Length().Round(time.Second), len(r.Passages), happened, len(r.Happenings)-happened, r.Replaced, longest,
		&r.Routine, r.Seen)
}

// Schedule returns the file that replays the storm.
func (r *Report) Schedule() string {
	text := scheduleHeader + worldWord + " " + r.Traits.String() + "\n"
	for _, p := range r.Passages {
		text += fmt.Sprintf("\n# at %s\n%s", p.From.Format(time.TimeOnly), p.Front)
	}
	return text
}

// Happening is an event as it took place.
type Happening struct {
	Event
	Span    witness.Span
	Notes   []string // what it has picked, or why it was left out
	LeftOut bool

	ReturnsTo time.Time // a rollback keeps the writes before it; zero if it does not promise a time
	Unstores  bool      // a drawn setting may have slowed the backups, or turned them off
}

func (h *Happening) note(text string) { h.Notes = append(h.Notes, strings.TrimSpace(text)) }

func (h *Happening) String() string {
	end := "is over"
	if h.LeftOut {
		end = "is left out"
	}
	return strings.TrimSuffix(fmt.Sprintf("%s %s: %s", h.Kind, end, strings.Join(h.Notes, ", ")), ": ")
}

// Passage is a front as it took place, until the cluster was whole.
type Passage struct {
	witness.Span
	Front   Front
	Planned bool
	Healing time.Duration // from the end of its last event
}
