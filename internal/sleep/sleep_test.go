package sleep_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/internal/sleep"
)

func TestFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if err := sleep.For(t.Context(), time.Minute); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took != time.Minute {
			t.Errorf("a minute took %s", took)
		}
		why := errors.New("told to stop")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { cancel(why) })
		if err := sleep.For(ctx, time.Hour); !errors.Is(err, why) {
			t.Errorf("%v instead of the cause", err)
		}
	})
}

func TestAbout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := map[time.Duration]bool{}
		for range 100 {
			start := time.Now()
			err := sleep.About(t.Context(), time.Minute)
			took := time.Since(start)
			seen[took] = true
			if err != nil || took < 45*time.Second || took > 75*time.Second {
				t.Fatalf("a minute took %s, and ended with %v", took, err)
			}
		}
		if len(seen) < 50 {
			t.Errorf("got %d lengths of 100 pauses, want them to differ", len(seen))
		}
	})
}

func TestBackoff(t *testing.T) {
	for n, want := range map[int]time.Duration{0: 50 * time.Millisecond, 1: 100 * time.Millisecond, 4: 800 * time.Millisecond, 1000: 10 * time.Second} {
		if got := sleep.Backoff(n, 50*time.Millisecond, 10*time.Second); got != want {
			t.Errorf("after failure %d: %s, not %s", n, got, want)
		}
	}
}
