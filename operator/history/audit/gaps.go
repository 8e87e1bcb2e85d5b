package audit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/versions"
	"rekindle/internal/human"
)

// Gap is a time of which records may be missing.
type Gap struct {
	Span            // To is zero if nothing has followed
	Instance string // "" for all masters
	Why      string
}

func (g Gap) String() string {
	when := "after " + Stamp(g.From)
	if !g.To.IsZero() {
		when = "from " + Stamp(g.From) + " to " + Stamp(g.To)
	}
	return human.Join(" ", g.Instance, when) + ": " + g.Why
}

// Stamp formats a time in the machine's zone, as `rekindle history` does.
func Stamp(t time.Time) string { return t.Local().Format(time.DateTime + " MST") }

// silence is how long a master must have sent nothing to count as gone.
const silence = auditlog.IdleInterval + 30*time.Second

// Gaps returns what the listing shows to be missing, the earliest first. now is the time of the listing.
func (t *Trail) Gaps(now time.Time) (all []Gap) {
	series := map[[2]string][]auditlog.Segment{}
	for _, s := range t.segments {
		id := [2]string{s.Instance, s.Series}
		series[id] = append(series[id], s)
	}
	for _, segments := range series {
		slices.SortStableFunc(segments, func(a, b auditlog.Segment) int { return cmp.Compare(a.Number, b.Number) })
		all = append(all, t.gapsOf(segments, now)...)
	}
	all = append(all, t.uncovered(now)...)

	all = slices.DeleteFunc(all, func(g Gap) bool { return !t.overlaps(g.From, cmp.Or(g.To, g.From.Add(margin))) })
	slices.SortFunc(all, func(a, b Gap) int { return cmp.Or(a.From.Compare(b.From), cmp.Compare(a.Instance, b.Instance)) })
	return all
}

const lostOnDisk = "the machine has crashed, or its log was truncated, replaced, deleted or rotated away before the upload"

// gapsOf returns the gaps in one master's series.
func (t *Trail) gapsOf(segments []auditlog.Segment, now time.Time) (all []Gap) {
	add := func(from, to time.Time, why string) {
		all = extend(all, Gap{Span{from, to}, segments[0].Instance, why})
	}
	for i, s := range segments {
		switch {
		case i == 0 && s.Number > 1 && s.After.After(t.From):
			add(t.From, s.After, "its earlier objects were deleted, or have expired")
		case i > 0 && s.Number > segments[i-1].Number+1:
			missing := int(s.Number - segments[i-1].Number - 1)
			add(segments[i-1].Last, s.First, fmt.Sprint("the store lacks ", human.Count(missing, "object", "objects")))
		}
		if s.Lost {
			add(spanOf(s).From, s.Last, lostOnDisk)
		}
		if fate := t.altered[s.Key()]; fate.Replaced {
			add(s.First, s.Last, s.Key()+" was replaced; a search reads its oldest version, and other tools read the newest")
		} else if fate.Deleted {
			add(spanOf(s).From, s.Last, "its objects were deleted, or have expired; a search reads the versions that are left")
		}
	}

	last := segments[len(segments)-1]
	switch {
	case last.End:
	case now.Sub(last.Last) > silence:
		add(last.Last, time.Time{}, "it was killed, which loses up to 10 s, or it has stopped uploading")
	case last.Lost: // only the next segment can say that the loss is over
		add(last.Last, now, lostOnDisk)
	}
	return all
}

// spanOf returns the time that a segment stands for.
func spanOf(s auditlog.Segment) Span {
	return Span{slices.MinFunc([]time.Time{s.After, s.First}, time.Time.Compare), s.Last}
}

// extend adds a gap, or lengthens the one that it continues.
func extend(all []Gap, next Gap) []Gap {
	for i, g := range slices.Backward(all) {
		if g.Instance == next.Instance && g.Why == next.Why && g.overlaps(next.From, next.From) {
			all[i].To = slices.MaxFunc([]time.Time{g.To, next.To}, time.Time.Compare)
			return all
		}
	}
	return append(all, next)
}

// uncovered returns the times for which no master has uploaded anything.
func (t *Trail) uncovered(now time.Time) (all []Gap) {
	reached := t.From
	reach := func(from, to time.Time) {
		if from.Sub(reached) > silence {
			all = append(all, Gap{Span: Span{reached, from}, Why: "no master has uploaded a log"})
		}
		if to.After(reached) {
			reached = to
		}
	}

	for _, s := range slices.SortedFunc(slices.Values(t.segments), func(a, b auditlog.Segment) int { return a.After.Compare(b.After) }) {
		reach(s.After, s.Last)
	}
	end := slices.MinFunc([]time.Time{t.To, now}, time.Time.Compare)
	reach(end, end)
	return all
}

// Silent returns a gap for each of today's masters that has no segment. The store knows no earlier ones, so it returns none for a span
// that is over. It needs s3:GetObject on discovery/running.json.
func (t *Trail) Silent(ctx context.Context, now time.Time) (all []Gap, err error) {
	if now.Sub(t.To) > silence {
		return nil, nil
	}
	record, err := versions.Read(ctx, t.store)
	for _, id := range slices.Sorted(maps.Keys(record.Servers)) {
		uploads := slices.ContainsFunc(t.segments, func(s auditlog.Segment) bool { return s.Instance == id && s.Last.Add(margin).After(t.From) })
		if record.Servers[id].Kubernetes != "" && !uploads {
			all = append(all, Gap{t.Span, id, "the store lists it as a master, and it has uploaded nothing: see `rekindle status STORE`"})
		}
	}
	return all, err
}
