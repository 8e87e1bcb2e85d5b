package sleep

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottle(t *testing.T) {
	var p Pacer
	now := time.Unix(1_800_000_000, 0)
	for i, step := range []struct{ quiet, want time.Duration }{{0, 1}, {0, 2}, {5, 4}, {0, 5}, {0, 5}, {6, 1}} {
		now = now.Add(step.quiet * time.Minute)
		if !p.Due(now) {
			t.Fatalf("step %d is not due after its pause", i)
		}

		p.Throttle(now, time.Minute, 5*time.Minute)
		if got := p.Next.Sub(now); got != step.want*time.Minute || p.Due(now) {
			t.Fatalf("step %d: got a pause of %s, want %d minutes", i, got, step.want)
		}
		now = p.Next
	}
}

func TestRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pacer
		for i, step := range []struct {
			err  error
			want time.Duration
		}{{io.EOF, time.Second}, {io.EOF, 2 * time.Second}, {nil, 0}, {io.EOF, time.Second}} {
			ok := p.Record(step.err, time.Second, time.Minute)
			if got := max(0, time.Until(p.Next)); got != step.want || ok != (step.err == nil) {
				t.Fatalf("step %d: got %v and a pause of %s, want %s", i, ok, got, step.want)
			}
		}
	})
}
