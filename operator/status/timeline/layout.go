// Package timeline draws the steps of a boot, as bars on a terminal or as an SVG image. Package progress records them.
package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/internal/human"
)

// Length limits for names and errors, in characters: enough to identify them, but at most a page.
const (
	nameLimit  = 200
	errorLimit = 1500
)

// row is one line of a drawn timeline.
type row struct {
	name     string
	kind     string
	depth    int
	from, to time.Duration // since the start of the boot
	parent   bool
	running  bool
	bytes    int64
	attempts int
	err      string
	tree     []bool // for each level above: are there more siblings below? The last is the row's own.
}

func (r row) took() time.Duration { return r.to - r.from }

// size formats the bytes that the step transferred, or returns "" if there were none.
func (r row) size() string {
	if r.bytes == 0 {
		return ""
	}
	return human.Bytes(r.bytes)
}

// notes lists anything unusual about the step.
func (r row) notes() (notes []string) {
	if r.attempts > 1 {
		notes = append(notes, fmt.Sprintf("%d tries", r.attempts))
	}
	if r.running {
		notes = append(notes, "running")
	}
	if r.err != "" {
		notes = append(notes, "failed")
	}
	return notes
}

// label returns the text next to the step's bar.
func (r row) label() string {
	parts := append([]string{human.Duration(r.took()), r.size(), rate(r.bytes, r.took())}, r.notes()...)
	return human.Join(" · ", parts...)
}

// rootCauses reports for each row whether it is the origin of a failure. A step with failed children only repeats their errors.
func rootCauses(rows []row) []bool {
	isCause := make([]bool, len(rows))
	for i, r := range rows {
		isCause[i] = r.err != ""
		for j := i + 1; j < len(rows) && rows[j].depth > r.depth; j++ {
			isCause[i] = isCause[i] && rows[j].err == ""
		}
	}
	return isCause
}

// flattenTimeline converts a snapshot to one row per step. If there are more than limit siblings, only the longest and the failed ones get
// their own row; the others share one.
func flattenTimeline(tl *progress.Timeline, limit int) (rows []row, total time.Duration) {
	start, end := tl.Root.Start, tl.Root.End
	if end.IsZero() {
		end = tl.Taken
	}
	total = max(end.Sub(start), time.Microsecond)
	var walk func(parent *progress.Span, kind string, tree []bool)
	walk = func(parent *progress.Span, kind string, tree []bool) {
		steps, rest := fold(parent.Steps, limit)
		for i, s := range steps {
			r := newRow(s, start, total, kind)
			r.tree, r.depth = append(slices.Clone(tree), i < len(steps)-1), len(tree)
			if s == rest {
				r.kind = kindOf(kind, s.Steps[0].Name)
			}
			rows = append(rows, r)
			if s != rest {
				walk(s, r.kind, r.tree)
			}
		}
	}
	walk(tl.Root, "", nil)
	return rows, total
}

func newRow(s *progress.Span, start time.Time, total time.Duration, parentKind string) row {
	r := row{
		name:     human.Shorten(cmp.Or(human.OneLine(s.Name), "unnamed"), nameLimit, "…"),
		kind:     kindOf(parentKind, s.Name),
		from:     min(max(s.Start.Sub(start), 0), total),
		to:       total,
		parent:   len(s.Steps) > 0,
		running:  s.End.IsZero(),
		bytes:    s.Total(),
		attempts: s.Attempts,
		err:      human.Shorten(human.OneLine(s.Error), errorLimit, "…"),
	}
	if !r.running {
		r.to = min(max(s.End.Sub(start), r.from), total)
	}
	return r
}

// fold merges the shortest steps into rest, the last element of shown, if there are more than limit. It never merges steps that failed,
// are running or have children.
func fold(steps []*progress.Span, limit int) (shown []*progress.Span, rest *progress.Span) {
	took := func(s *progress.Span) time.Duration { return s.End.Sub(s.Start) }
	hidden := slices.DeleteFunc(slices.Clone(steps), func(s *progress.Span) bool { return s.Error != "" || len(s.Steps) > 0 || s.End.IsZero() })
	slices.SortStableFunc(hidden, func(a, b *progress.Span) int { return cmp.Compare(took(b), took(a)) })
	fixed := len(steps) - len(hidden)
	hidden = hidden[min(max(limit-1-fixed, 0), len(hidden)):]
	if len(steps) <= limit || len(hidden) < 2 { // a row that stands for one step would save nothing
		return steps, nil
	}
	first := slices.MinFunc(hidden, func(a, b *progress.Span) int { return a.Start.Compare(b.Start) })
	last := slices.MaxFunc(hidden, func(a, b *progress.Span) int { return a.End.Compare(b.End) })
	rest = &progress.Span{Name: fmt.Sprintf("%d more, none longer than %s", len(hidden), human.Duration(took(hidden[0]))), Start: first.Start, End: last.End, Steps: hidden}
	shown = slices.DeleteFunc(slices.Clone(steps), func(s *progress.Span) bool { return slices.Contains(hidden, s) })
	return append(shown, rest), rest
}

// titleOf returns the timeline's title: the node and its boot time.
func titleOf(tl *progress.Timeline, total time.Duration) string {
	title := "boot"
	if tl.Identity != (progress.Identity{}) {
		title = tl.Identity.Title()
	}
	how := "in"
	switch {
	case tl.Root.Error != "":
		how = "failed after"
	case tl.Root.End.IsZero():
		how = "running for"
	}
	return title + " " + how + " " + human.Duration(total)
}

// tick is one mark on the time axis.
type tick struct {
	at    time.Duration
	label string
}

// tickSteps are round intervals for the time axis.
var tickSteps = []time.Duration{
	time.Microsecond, 2 * time.Microsecond, 5 * time.Microsecond,
	10 * time.Microsecond, 20 * time.Microsecond, 50 * time.Microsecond,
	100 * time.Microsecond, 200 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2 * time.Millisecond, 5 * time.Millisecond,
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 200 * time.Millisecond, 500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour,
}

// ticks returns at most limit marks besides zero, all in the same unit.
func ticks(total time.Duration, limit int) []tick {
	step := tickSteps[len(tickSteps)-1]
	for _, s := range tickSteps {
		if total/s <= time.Duration(limit) {
			step = s
			break
		}
	}
	for total/step > time.Duration(limit) {
		step *= 2
	}
	unit, name := time.Millisecond, "ms"
	switch {
	case step >= time.Hour:
		unit, name = time.Hour, "h"
	case step >= time.Minute:
		unit, name = time.Minute, "min"
	case total >= time.Second && step >= 10*time.Millisecond:
		unit, name = time.Second, "s"
	}
	marks := []tick{{0, "0"}}
	for i := range total / step { // counted, because a sum of steps could overflow
		at := (i + 1) * step
		value := strconv.FormatFloat(float64(at)/float64(unit), 'f', -1, 64)
		marks = append(marks, tick{at, fmt.Sprintf("%s %s", value, name)})
	}
	return marks
}

// rate formats a transfer rate such as "512 MiB/s". It returns "" if the transfer was too small or short to be meaningful.
func rate(n int64, d time.Duration) string {
	if n < 1<<20 || d < 10*time.Millisecond {
		return ""
	}
	return human.Bytes(int64(float64(n)/d.Seconds())) + "/s"
}
