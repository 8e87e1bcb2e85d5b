package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
)

// joinAhead is how many deltas Join reads at once. More is faster, and takes memory and processor time from etcd's leader.
const joinAhead = 2

// Join stores the deltas after the revision horizon as segments, unless it has done so before. It passes over damaged ones, and adds
// them to Damaged. The History does not show the new segments.
func (h *History) Join(ctx context.Context, horizon int64) (failed error) {
	for _, e := range h.backups { // one that cannot be read must not cost the later ones
		if err := h.join(ctx, e, max(horizon, h.joined[e.ID])); err != nil {
			failed = cmp.Or(failed, fmt.Errorf("joining the deltas of backup %s: %w", e.ID, err))
		}
	}
	return failed
}

func (h *History) join(ctx context.Context, e backup.Entry, after int64) error {
	w := &Writer{Blobs: h.blobs, Cluster: h.cluster, Backup: e.ID}
	pending := slices.DeleteFunc(deltasOf(e), func(p piece) bool { return p.last <= after })
	read := func(ctx context.Context, p piece) (*delta.Delta, error) {
		return p.readBlock(ctx, h.blobs, block{base: p.base, last: p.last})
	}

	for p, got := range ahead(ctx, pending, joinAhead, read) {
		switch {
		case errors.Is(got.err, delta.ErrDamaged):
			h.Damaged = append(h.Damaged, fmt.Errorf("%s: %w", p.key, got.err))
		case got.err != nil:
			return errors.Join(got.err, w.Flush(ctx))
		case p.last > after: // the deltas of two leaders overlap
			if err := w.Add(ctx, between(got.value, after, p.last)); err != nil {
				return err
			}
			after = p.last
		}
	}
	return w.Flush(ctx)
}

// Expire removes the segments that end by the revision horizon. It leaves locked ones for a later call.
func (h *History) Expire(ctx context.Context, horizon int64) error {
	for _, p := range slices.Concat(h.orphans, h.pieces) {
		if !p.isSegment() || p.last > horizon {
			continue
		}

		err := h.blobs.Remove(ctx, p.key)
		if errors.Is(err, store.ErrLocked) { // so are the later ones
			return nil
		}
		if err != nil && !errors.Is(err, store.ErrAbsent) {
			return err
		}
	}
	return nil
}

// Needs returns the backups that the history after the revision horizon depends on.
func (h *History) Needs(horizon int64) backup.HistoryNeeds {
	needs := backup.HistoryNeeds{Bases: map[string]bool{}, Unjoined: map[string]bool{}}
	for _, e := range h.backups {
		if e.Reaches() > max(horizon, e.Revision, h.joined[e.ID]) {
			needs.Unjoined[e.ID] = true
		}
	}

	for _, s := range h.spans() {
		first := slices.IndexFunc(h.backups, func(e backup.Entry) bool { return e.Complete && e.Revision >= max(horizon, s.from) })
		if first >= 0 && h.backups[first].Revision < s.last {
			needs.Bases[h.backups[first].ID] = true
		}
	}
	return needs
}
