package history

import (
	"context"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// readAhead is how many indexes or blocks are read at once. More hides more of the store's latency, and each takes up to a few MiB.
const readAhead = 16

// Query selects writes.
type Query struct {
	After, Until int64 // revisions; Until is included
	Match        func(key string) bool
	Backward     bool // the newest first
}

// Changes calls each for the selected writes, until it returns false. It reads only indexes. Afterwards, Gaps says what it could not see.
func (h *History) Changes(ctx context.Context, q Query, each func(Change) bool) error {
	read := func(ctx context.Context, s step) (*index, error) { return s.readIndex(ctx, h.blobs) }

	return rerouting(func() error {
		steps := h.route(q.After, q.Until, "")
		if q.Backward {
			slices.Reverse(steps)
		}

		for s, got := range ahead(ctx, steps, readAhead, read) {
			if got.err != nil {
				return h.blame(s.piece, got.err)
			}
			for _, change := range got.value.changes(Query{After: s.from, Until: q.Until, Match: q.Match, Backward: q.Backward}) {
				if !each(change) {
					return nil
				}
			}

			if q.Backward {
				q.Until = s.from
			} else {
				q.After = s.last
			}
		}
		return nil
	})
}

// Write returns what a change has stored. A deletion has no value.
func (h *History) Write(ctx context.Context, c Change) (*mvccpb.KeyValue, error) {
	var events []*mvccpb.Event
	err := rerouting(func() (err error) {
		events, err = h.eventsAt(ctx, c.Revision, "")
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, e := range slices.Backward(events) {
		if string(e.Kv.Key) == c.Key {
			return e.Kv, nil
		}
	}
	return nil, fmt.Errorf("%w: revision %d of %s cannot be read: choose another", ErrGap, c.Revision, c.Key)
}

// eventsAt returns a revision's writes, from a backup's own pieces if they have it. It returns none if the revision is missing.
func (h *History) eventsAt(ctx context.Context, revision int64, backup string) ([]*mvccpb.Event, error) {
	steps := h.route(revision-1, revision, backup)
	if len(steps) == 0 {
		return nil, nil
	}
	parts, err := h.partsOf(ctx, steps[0], revision)
	if err != nil {
		return nil, err
	}

	d, err := parts[0].piece.readBlock(ctx, h.blobs, parts[0].block)
	if err != nil {
		return nil, h.blame(parts[0].piece, err)
	}
	return between(d, revision-1, revision).Changes, nil
}

// part is a block with the piece that has it.
type part struct {
	piece piece
	block block
}

// partsOf returns a step's blocks up to a revision.
func (h *History) partsOf(ctx context.Context, s step, until int64) (parts []part, err error) {
	if !s.isSegment() {
		return []part{{s.piece, block{base: s.base, last: s.last}}}, nil
	}
	x, err := s.readIndex(ctx, h.blobs)
	if err != nil {
		return nil, h.blame(s.piece, err)
	}

	for _, b := range x.blocks {
		if b.last > s.from && b.base < until {
			parts = append(parts, part{s.piece, b})
		}
	}
	return parts, nil
}
