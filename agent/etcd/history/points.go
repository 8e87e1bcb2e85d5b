package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"rekindle/agent/etcd/backup"
)

// ErrGap means that the store lacks revisions that an answer depends on.
var ErrGap = errors.New("the history has a gap")

// Second returns the time in the local zone. It is rounded up, so the state at that time includes the revision.
func (p Point) Second() time.Time { return p.Stored.Add(time.Second - 1).Truncate(time.Second).Local() }

func (p Point) String() string {
	if p.Stored.IsZero() {
		return fmt.Sprint("revision ", p.Revision)
	}
	return fmt.Sprintf("revision %d (%s)", p.Revision, p.Second().Format("2006-01-02 15:04:05 MST"))
}

// Gap is a range of revisions whose writes the store lacks. From and To themselves are not part of it.
type Gap struct {
	From, To Point // From is zero before the history begins
	Restored bool  // a new generation begins at To
}

func (g Gap) String() string {
	switch {
	case g.From.Revision == 0:
		return fmt.Sprintf("no writes are kept before %s", g.To)
	case g.Restored:
		return fmt.Sprintf("etcd was restored or rolled back between %s and %s", g.From, g.To)
	}
	return fmt.Sprintf("the writes between %s and %s are missing", g.From, g.To)
}

// Gaps returns the gaps among the writes after one revision, up to another.
func (h *History) Gaps(ctx context.Context, after, until int64) (gaps []Gap, err error) {
	before := span{}
	for _, s := range append(h.spans(), span{from: h.end, last: h.end}) { // the last piece may be damaged
		if s.from > max(after, before.last) && before.last < until {
			from, errFrom := h.Point(ctx, before.last)
			to, errTo := h.Point(ctx, s.from)
			if err := errors.Join(errFrom, errTo); err != nil {
				return nil, err
			}
			gaps = append(gaps, Gap{From: from, To: to, Restored: s.generation > before.generation})
		}
		before = s
	}
	return gaps, nil
}

// Begin returns the revision after which the first write is kept.
func (h *History) Begin() int64 {
	if len(h.pieces) == 0 {
		return h.end
	}
	return h.pieces[0].base
}

// Whole returns ErrGap unless the store has every write after one revision, up to another.
func (h *History) Whole(ctx context.Context, after, until int64) error {
	gaps, err := h.Gaps(ctx, after, until)
	if err != nil || len(gaps) == 0 {
		return err
	}
	if gaps[0].From.Revision == 0 {
		return fmt.Errorf("%w: %s: give a later time, or an older backup's revision from `rekindle etcd list`", ErrGap, gaps[0])
	}
	return fmt.Errorf("%w: %s: give a time or revision outside it", ErrGap, gaps[0])
}

// Point returns a revision with its time, which is zero if the store does not have it.
func (h *History) Point(ctx context.Context, revision int64) (Point, error) {
	p := Point{Revision: revision}
	for _, taken := range slices.Backward(h.backupPoints()) {
		if taken.Revision == revision {
			p = taken
		}
	}

	err := rerouting(func() error {
		for _, s := range h.route(revision-1, revision, "") {
			x, err := s.readIndex(ctx, h.blobs)
			if err != nil {
				return h.blame(s.piece, err)
			}
			p = x.point(revision)
		}
		return nil
	})
	return p, err
}

func (h *History) backupPoints() (all []Point) {
	for _, e := range h.backups {
		if e.Complete && e.Reason != backup.PointInTime { // the time of that is when it was made
			all = append(all, Point{Revision: e.Revision, Stored: e.Taken.Add(time.Second)}) // its name lacks the fraction
		}
	}
	return all
}

// Before returns the last revision that the store had at a time, or 0. That is the state at the time only if no gap follows it.
func (h *History) Before(ctx context.Context, t time.Time) (revision int64, err error) {
	err = rerouting(func() (err error) {
		revision, err = h.lastWriteBefore(ctx, t)
		return err
	})

	for _, p := range h.backupPoints() {
		if p.Revision > revision && !p.Stored.After(t) && len(h.route(p.Revision-1, p.Revision, "")) == 0 {
			revision = p.Revision
		}
	}
	return revision, err
}

func (h *History) lastWriteBefore(ctx context.Context, t time.Time) (revision int64, failed error) {
	marks := func(s step) []Point {
		if failed != nil {
			return nil
		}
		x, err := s.readIndex(ctx, h.blobs)
		if err != nil {
			failed = h.blame(s.piece, err)
			return nil
		}
		return x.marks
	}

	steps := h.route(0, h.end, "")
	later := sort.Search(len(steps), func(i int) bool {
		if steps[i].isSegment() {
			return steps[i].until.After(t)
		}
		return slices.ContainsFunc(marks(steps[i]), func(m Point) bool { return m.Stored.After(t) })
	})
	if later > 0 {
		revision = steps[later-1].last
	}
	if later == len(steps) {
		return revision, failed
	}

	for _, m := range marks(steps[later]) {
		if m.Stored.After(t) {
			break
		}
		revision = max(revision, m.Revision)
	}
	return revision, failed
}
