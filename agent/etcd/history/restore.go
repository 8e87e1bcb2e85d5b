package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/restore"
)

// Bases returns the backups from which the stored writes lead to a revision, the nearest first. It returns an error if there is none.
func (h *History) Bases(ctx context.Context, revision int64) (bases []backup.Entry, err error) {
	if revision > h.end {
		return nil, fmt.Errorf("the store ends at revision %d, before %d: see `rekindle etcd list`", h.end, revision)
	}

	nearest, from := int64(0), revision+1
	for _, s := range h.spans() {
		if s.from <= revision && revision <= s.last {
			from = s.from
		}
	}
	for _, e := range slices.Backward(h.backups) {
		if !e.Complete || e.Revision > revision {
			continue
		}
		nearest = max(nearest, e.Revision)
		if e.Revision >= from {
			bases = append(bases, e)
		}
	}

	if len(bases) == 0 {
		return nil, cmp.Or(h.Whole(ctx, nearest, revision), ErrGap)
	}
	return bases, nil
}

// basesTried is how many backups Restore tries, if snapshots are corrupt or belong to another history.
const basesTried = 3

// Restore builds a data directory with the keys as they were at a revision, without their earlier values. It sets o.Backup.
func (h *History) Restore(ctx context.Context, revision int64, o restore.Options) (result restore.Result, err error) {
	bases, err := h.Bases(ctx, revision)
	for _, base := range bases[:min(len(bases), basesTried)] {
		o.Backup = base
		o.Backup.Deltas = nil
		o.History = func(ctx context.Context, m backup.Manifest, apply func(*delta.Delta) error) error {
			r := &replay{History: h, uid: m.UID, backup: base.ID, at: base.Revision, until: revision, apply: apply}
			return rerouting(func() error { return r.run(ctx) })
		}

		result, err = restore.Restore(ctx, h.blobs, o)
		if !errors.Is(err, restore.ErrCorrupt) && !errors.Is(err, errForked) {
			break
		}
		h.Damaged = append(h.Damaged, fmt.Errorf("backup %s: %w", base.ID, err))
	}
	return result, err
}

var errForked = errors.New("the store has two histories")

// replay applies the writes after a backup.
type replay struct {
	*History
	uid       string
	backup    string // whose pieces are being read
	at, until int64
	last      []*mvccpb.Event // the writes of revision at
	apply     func(*delta.Delta) error
}

// run goes on from where it has stopped.
func (r *replay) run(ctx context.Context) error {
	var parts []part
	reached := r.at
	for _, s := range r.route(r.at, r.until, r.backup) {
		if s.from != reached {
			break
		}
		more, err := r.partsOf(ctx, s, r.until)
		if err != nil {
			return err
		}
		parts, reached = append(parts, more...), s.last
	}
	if reached < r.until {
		return cmp.Or(r.Whole(ctx, reached, r.until), ErrGap)
	}

	read := func(ctx context.Context, p part) (*delta.Delta, error) {
		return p.piece.readBlock(ctx, r.blobs, p.block)
	}
	for p, got := range ahead(ctx, parts, readAhead, read) {
		if got.err != nil {
			return r.blame(p.piece, got.err)
		}
		if got.value.UID != r.uid {
			return r.blame(p.piece, fmt.Errorf("%w: it belongs to the lineage %s", delta.ErrDamaged, got.value.UID))
		}
		if err := r.follow(ctx, p.piece.backup); err != nil {
			return err
		}

		d := between(got.value, r.at, r.until)
		if err := r.apply(d); err != nil {
			return err
		}
		r.at, r.last = d.Last, between(d, d.Last-1, d.Last).Changes
	}
	return r.follow(ctx, "") // the pieces from which Point and Changes have answered
}

// follow changes to another backup's pieces, if they agree with the last revision.
func (r *replay) follow(ctx context.Context, backup string) error {
	if backup != r.backup && r.last != nil {
		theirs, err := r.eventsAt(ctx, r.at, backup)
		if err != nil {
			return err
		}
		if theirs != nil && !slices.EqualFunc(r.last, theirs, func(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }) {
			return fmt.Errorf("%w at revision %d, because etcd once ran on an older copy of its data: name a backup instead", errForked, r.at)
		}
	}
	r.backup = backup
	return nil
}
