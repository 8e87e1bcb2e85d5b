package history

import (
	"bytes"
	"testing"
	"time"

	"rekindle/agent/etcd/delta"
)

// Nothing is stored for a minute. Then the backlog comes in three deltas, and another member's delta overlaps those.
func TestAroundSpansAStallAndItsBacklog(t *testing.T) {
	w := newWorld(t)
	e, begin := w.snapshot(10), w.start.Add(time.Hour)
	for _, made := range []struct {
		base, last, second int64
		settled            bool
	}{
		{10, 15, 0, true}, {15, 20, 2, true},
		{20, 30, 60, false}, {30, 40, 62, false}, {40, 50, 64, true}, {45, 55, 65, true}, {50, 60, 66, true},
	} {
		d := madeUp(made.base, made.last, "value")
		d.Taken, d.Settled = begin.Add(time.Duration(made.second)*time.Second), made.settled
		var body bytes.Buffer
		w.check(delta.Write(&body, d))
		_, err := w.store.Upload(w.Context(), e.DeltaKey(d.Base, d.Last), &body)
		w.check(err)
	}

	for _, form := range []string{"deltas", "a segment"} {
		for second, want := range map[time.Duration][2]int64{-9: {10, 15}, 1: {15, 20}, 30: {20, 50}, 61: {20, 50}, 63: {20, 50}, 64: {50, 55}} {
			from, to, err := w.open().Around(w.Context(), begin.Add(second*time.Second))
			if got := [2]int64{from.Revision, to.Revision}; got != want || err != nil {
				t.Errorf("%s, second %d: got %v and %v, want %v", form, second, got, err, want)
			}
		}
		if from, to, err := w.open().Around(w.Context(), begin.Add(time.Hour)); from.Revision < 55 || to.Revision != 0 || err != nil {
			t.Errorf("%s, after the end: got %v, %v and %v, want no later point", form, from, to, err)
		}
		w.join()
		w.removeDeltas()
	}
}
