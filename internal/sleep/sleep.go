// Package sleep provides cancellable pauses: exact ones, and ones with jitter, so that nodes do not act in lockstep. It has the one backoff: Retry
// repeats a call, and a Pacer keeps the pauses of a loop that cannot block.
package sleep

import (
	"context"
	"math/rand/v2"
	"time"
)

// For waits for d. It returns the context's cause if ctx ends first.
func For(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// About waits for Jitter(d). It suits loops that many nodes run against one service, and routines that should not coincide.
func About(ctx context.Context, d time.Duration) error { return For(ctx, Jitter(max(d, 0))) }

// Jitter returns d plus or minus up to 25%, so nodes that failed together do not retry together.
func Jitter(d time.Duration) time.Duration { return d - d/4 + rand.N(d/2+1) }

// Spread returns d plus or minus up to 50%. It suits requests that a whole fleet may send at once.
func Spread(d time.Duration) time.Duration { return d/2 + rand.N(d+1) }

// Backoff returns the pause after the n-th consecutive failure, counting from 0. It starts at first and doubles up to last.
func Backoff(n int, first, last time.Duration) time.Duration {
	return min(first<<min(n, 16), last)
}
