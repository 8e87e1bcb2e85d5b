package sleep

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetry(t *testing.T) {
	busy, denied, late := errors.New("busy"), errors.New("denied"), errors.New("late")
	for name, c := range map[string]struct {
		answers         []error // the last one repeats
		attempts        int
		timeout         time.Duration
		want            string
		calls, notified int
	}{
		"success":         {answers: []error{busy, busy, nil}, timeout: time.Hour, want: "<nil>", calls: 3, notified: 2},
		"permanent":       {answers: []error{busy, denied}, timeout: time.Hour, want: "denied", calls: 2, notified: 1},
		"used up":         {answers: []error{busy}, attempts: 4, timeout: time.Hour, want: "busy", calls: 4, notified: 3},
		"ends in a pause": {answers: []error{busy}, timeout: 4 * time.Second, want: "late: busy", calls: 3, notified: 3},
		"has ended":       {answers: []error{late}, want: "late", calls: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeoutCause(t.Context(), c.timeout, late)
			defer cancel()

			calls, notified := 0, 0
			retry := Retry{First: time.Second, Last: time.Minute, Attempts: c.attempts,
				If:     func(err error) bool { return !errors.Is(err, denied) },
				Notify: func(attempt int, _ error) { notified = attempt }}
			err := retry.Do(ctx, func(context.Context) error {
				calls++
				return c.answers[min(calls, len(c.answers))-1]
			})

			if fmt.Sprint(err) != c.want || calls != c.calls || notified != c.notified {
				t.Errorf("%s: got %v after %d calls and %d notices, want %s, %d and %d", name, err, calls, notified, c.want, c.calls, c.notified)
			}
		})
	}
}
