package history

import (
	"slices"
	"testing"
	"time"

	"rekindle/agent/etcd/backup"
)

func TestATimeNeverIncludesALaterWrite(t *testing.T) {
	w := newWorld(t)
	first := w.snapshot(10)
	w.deltas(first, 10, 30, "v")
	w.join()
	w.deltas(first, 30, 45, "v")

	h := w.open()
	for minute, want := range map[int64]int64{-1: 0, 14: 10, 15: 15, 24: 20, 30: 30, 34: 30, 35: 35, 44: 40, 99: 45} {
		if got, err := h.Before(t.Context(), w.timeOf(minute)); err != nil || got != want {
			t.Errorf("minute %d: revision %d, error %v; want %d", minute, got, err, want)
		}
	}
}

func TestAWriteHasItsFirstTime(t *testing.T) {
	w := newWorld(t)
	w.deltas(w.snapshot(10), 10, 20, "v")
	want := w.timeOf(20)
	w.start = w.start.Add(time.Hour) // the next backup catches up late
	w.deltas(w.snapshot(13), 13, 18, "v")

	if got, err := w.open().Point(t.Context(), 17); err != nil || !got.Stored.Equal(want) {
		t.Errorf("got %s, error %v; want %s", got, err, want)
	}
}

func TestExpiredHistoryIsNotJoinedAgain(t *testing.T) {
	w := newWorld(t)
	w.deltas(w.snapshot(10), 10, 20, "v")
	w.deltas(w.snapshot(20), 20, 30, "v")
	w.join()

	w.check(w.open().Expire(t.Context(), 22))
	w.check(w.open().Join(t.Context(), 22))
	w.removeDeltas()
	if h := w.open(); h.Begin() != 20 || h.End() != 30 {
		t.Errorf("the history has revisions %d to %d, want 20 to 30", h.Begin(), h.End())
	}
}

// Backups come every quarter of an hour. Now and then one lacks its last deltas, and for three hours nothing is joined.
func TestRetentionKeepsEveryWriteRestorable(t *testing.T) {
	const window = 12 * 4 // in backups
	for _, keep := range []backup.Retention{{Hourly: 12 * time.Hour}, {Hourly: time.Hour, Daily: 2 * time.Hour, History: 12 * time.Hour}} {
		h := &History{blobs: newWorld(t).store, joined: map[string]int64{}}
		var segments []piece
		for n := int64(1); n < 6*window; n++ {
			now := time.Date(2027, 1, 1, 0, 15*int(n), 0, 0, time.UTC)
			e := backup.Entry{ID: backup.ID(1, now, 100*n), Generation: 1, Taken: now, Revision: 100 * n, Complete: true}
			e.Deltas = []backup.DeltaEntry{{Base: e.Revision, Last: e.Revision + 100 - 30*(n%29/28)}}
			h.backups, h.end = append(h.backups, e), e.Reaches()

			horizon := backup.Horizon(h.backups, now, keep)
			segments = slices.DeleteFunc(segments, func(p piece) bool { return p.last <= horizon })
			for _, e := range h.backups {
				if outage := n/12 == 7; !outage && h.joined[e.ID] == 0 {
					segments, h.joined[e.ID] = append(segments, deltasOf(e)...), e.Reaches()
				}
			}
			h.pieces = slices.Clone(segments)
			for _, e := range h.backups {
				h.pieces = append(h.pieces, deltasOf(e)...)
			}

			prune(h, backup.Plan(h.backups, now, keep, backup.RetentionState{Generation: 1, History: h.Needs(horizon)}))
			for back := max(1, n-window); back <= n; back++ {
				if _, err := h.Bases(t.Context(), 100*back+50); err != nil {
					t.Fatalf("%+v: after backup %d, a write after backup %d: %v", keep, n, back, err)
				}
			}
			if len(h.backups) > 32 || len(segments) > window+2*24*4 {
				t.Fatalf("%+v: after backup %d, %d backups and %d segments are kept", keep, n, len(h.backups), len(segments))
			}
		}
	}
}

func prune(h *History, plan []backup.Removal) {
	for _, removal := range plan {
		i := slices.IndexFunc(h.backups, func(e backup.Entry) bool { return e.ID == removal.Entry.ID })
		h.backups[i].Deltas = nil
		if !removal.DeltasOnly {
			h.backups = slices.Delete(h.backups, i, i+1)
		}
	}
}
