package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// History is what a store had of one etcd cluster's past when it was listed. It is not safe for concurrent use.
type History struct {
	// Damaged has an error for each object that could not be used. Its revisions come from another object, or count as missing.
	Damaged []error

	blobs   store.Blobs
	cluster string
	backups []backup.Entry
	pieces  []piece          // by base
	orphans []piece          // segments that are left out
	joined  map[string]int64 // the last revision in each backup's segments
	end     int64
}

// Open lists the segments. The caller lists the backups first, so that a delta which is removed meanwhile shows as a segment.
//
// It leaves out a generation that ended without a complete backup. Nothing of it could be restored, so the next one uses the same revisions.
func Open(ctx context.Context, blobs store.Blobs, cluster string, backups []backup.Entry) (*History, error) {
	listed, err := blobs.Blobs(ctx, storekey.History(cluster))
	if err != nil {
		return nil, fmt.Errorf("history of etcd %s: %w", cluster, err)
	}

	restorable, newest := map[int]bool{}, 0
	for _, e := range backups {
		if e.Complete {
			restorable[e.Generation], newest = true, max(newest, e.Generation)
		}
	}
	lost := func(generation int) bool { return generation < newest && !restorable[generation] }
	backups = slices.DeleteFunc(slices.Clone(backups), func(e backup.Entry) bool { return lost(e.Generation) })

	h := &History{blobs: blobs, cluster: cluster, backups: backups, joined: map[string]int64{}}
	for _, blob := range listed {
		p, ok := parseSegment(cluster, blob.Key)
		switch {
		case !ok:
		case lost(p.generation):
			h.orphans = append(h.orphans, p)
		default:
			h.pieces = append(h.pieces, p)
			h.joined[p.backup] = max(h.joined[p.backup], p.last)
		}
	}
	for _, e := range backups {
		h.pieces = append(h.pieces, deltasOf(e)...)
	}
	slices.SortStableFunc(h.pieces, func(a, b piece) int { return cmp.Compare(a.base, b.base) })

	if spans := h.spans(); len(spans) > 0 {
		h.end = spans[len(spans)-1].last
	}
	return h, nil
}

// End returns the last revision in the store, or 0 if there is no backup.
func (h *History) End() int64 { return h.end }

// EndOf returns the last revision that the store has of a generation.
func (h *History) EndOf(generation int) (int64, error) {
	for _, s := range slices.Backward(h.spans()) {
		if s.generation == generation {
			return s.last, nil
		}
	}
	return 0, errors.New("the store has nothing of that generation: see `rekindle etcd list`")
}

// step is a piece from which the revisions after from are read.
type step struct {
	piece
	from int64
}

// route returns the steps through all stored revisions after one, up to another. It stays with a backup's pieces as long as they last.
// Otherwise it prefers an earlier backup's, because a new one catches up late, and so has late times. It prefers segments to deltas.
func (h *History) route(after, until int64, backup string) (steps []step) {
	order := func(p piece) string {
		if p.backup == backup {
			return ""
		}
		return p.backup // within a generation, IDs sort by time
	}
	better := func(a, b piece) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(b.indexSize, a.indexSize))
	}

	var covering []piece
	for rest := h.pieces; after < until; {
		for ; len(rest) > 0 && rest[0].base <= after; rest = rest[1:] {
			covering = append(covering, rest[0])
		}
		covering = slices.DeleteFunc(covering, func(p piece) bool { return p.last <= after })

		switch {
		case len(covering) > 0:
			best := slices.MinFunc(covering, better)
			steps = append(steps, step{piece: best, from: after})
			after, backup = best.last, best.backup
		case len(rest) > 0:
			after = rest[0].base
		default:
			return steps
		}
	}
	return steps
}

// span is a range of revisions without a gap. A backup without deltas is a span of one revision.
type span struct {
	generation int
	from, last int64
}

func (h *History) spans() (merged []span) {
	var all []span
	for _, p := range h.pieces {
		all = append(all, span{p.generation, p.base, p.last})
	}
	for _, e := range backup.Candidates(h.backups, math.MaxInt) {
		all = append(all, span{e.Generation, e.Revision, e.Revision})
	}
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })

	for _, s := range all {
		if n := len(merged) - 1; n >= 0 && s.from <= merged[n].last {
			merged[n].last = max(merged[n].last, s.last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// errRerouted means that a piece has turned out to be unusable, and is forgotten.
var errRerouted = errors.New("the route has changed")

// blame returns errRerouted if a piece is damaged, truncated or gone. Any other error says nothing about the piece.
func (h *History) blame(p piece, err error) error {
	err = fmt.Errorf("%s: %w", p.key, err)
	if !errors.Is(err, delta.ErrDamaged) && !errors.Is(err, store.ErrAbsent) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}

	h.Damaged = append(h.Damaged, err)
	h.pieces = slices.DeleteFunc(h.pieces, func(other piece) bool { return other.key == p.key })
	return errRerouted
}

// rerouting calls try again after each errRerouted.
func rerouting(try func() error) error {
	for {
		if err := try(); !errors.Is(err, errRerouted) {
			return err
		}
	}
}
