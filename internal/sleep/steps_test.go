package sleep

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestClockStepsSignalsEachLargeStepOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var offset atomic.Int64
		stepped := ClockSteps(t.Context(), func() time.Time { return time.Now().Add(time.Duration(offset.Load())) })

		for _, c := range []struct {
			step    time.Duration
			signals int
		}{{0, 0}, {time.Second, 0}, {-time.Hour, 1}, {0, 0}, {24 * time.Hour, 1}} {
			offset.Add(int64(c.step))
			time.Sleep(time.Minute)
			synctest.Wait()

			if got := len(stepped); got != c.signals {
				t.Fatalf("after a step of %s: got %d signals, want %d", c.step, got, c.signals)
			}
			if c.signals > 0 {
				<-stepped
			}
		}
	})
}
