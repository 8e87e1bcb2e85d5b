package history

import (
	"context"
	"iter"
	"slices"
	"time"
)

// Around returns the two points between which a time lies. The cluster was at from.Revision until about from.Stored, and the writes up
// to to.Revision were made between the two times. A point is zero if the history ends on that side.
//
// The points are a delta apart while deltas flow. They are further apart if nothing was written, or if nothing was stored: a delta does
// not tell which. A delta that had not caught up is no point, because later writes may be older than it.
func (h *History) Around(ctx context.Context, t time.Time) (from, to Point, err error) {
	revision, err := h.Before(ctx, t)
	if err != nil {
		return from, to, err
	}

	err = rerouting(func() error {
		steps := h.route(0, h.end, "")
		earlier := func(p Point) bool { return p.Revision <= revision && !p.Stored.After(t) }
		later := func(p Point) bool { return p.Revision > revision && p.Stored.After(t) }
		below := slices.DeleteFunc(slices.Clone(steps), func(s step) bool { return s.from >= revision })
		above := slices.DeleteFunc(steps, func(s step) bool { return s.last <= revision })

		if from, err = h.firstSettled(ctx, below, true, earlier); err != nil {
			return err
		}
		to, err = h.firstSettled(ctx, above, false, later)
		return err
	})

	for _, p := range h.backupPoints() {
		if p.Revision <= revision && !p.Stored.After(t) && p.Stored.After(from.Stored) {
			from = p
		}
		if p.Revision > revision && p.Stored.After(t) && (to.Revision == 0 || p.Revision < to.Revision) {
			to = p
		}
	}
	return from, to, err
}

// firstSettled returns the first wanted end of a settled delta, or the zero Point.
func (h *History) firstSettled(ctx context.Context, steps []step, backward bool, wanted func(Point) bool) (Point, error) {
	for _, s := range inOrder(steps, backward) {
		x, err := s.readIndex(ctx, h.blobs)
		if err != nil {
			return Point{}, h.blame(s.piece, err)
		}

		for _, mark := range inOrder(x.marks, backward) {
			if !wanted(mark) {
				continue
			}
			if mark.Revision < s.last { // an index has only the settled ones, apart from its last
				return mark, nil
			}

			d, err := s.readBlock(ctx, h.blobs, x.blocks[len(x.blocks)-1])
			if err != nil {
				return Point{}, h.blame(s.piece, err)
			}
			if d.Settled {
				return mark, nil
			}
		}
	}
	return Point{}, nil
}

func inOrder[T any](all []T, backward bool) iter.Seq2[int, T] {
	if backward {
		return slices.Backward(all)
	}
	return slices.All(all)
}
