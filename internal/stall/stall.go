// Package stall limits work for which a fixed deadline does not fit: transfers of unknown length, and cleanup after a cancellation.
package stall

import (
	"context"
	"fmt"
	"time"
)

// Timer cancels a context when a transfer makes no progress. It is safe for concurrent use.
type Timer struct {
	limit  time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

// Start returns a context that is cancelled after limit without a Reset. Its cause then wraps stalled. The caller must call Stop.
func Start(ctx context.Context, limit time.Duration, stalled error) (context.Context, *Timer) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(fmt.Errorf("%w: no bytes for %s", stalled, limit)) })
	return ctx, &Timer{limit: limit, timer: timer, cancel: cancel}
}

// Reset records progress and restarts the timer.
func (t *Timer) Reset() { t.timer.Reset(t.limit) }

// Pause stops the timer until the next Reset, so that local work does not count as a stall.
func (t *Timer) Pause() { t.timer.Stop() }

// Stop stops the timer and cancels its context.
func (t *Timer) Stop() {
	t.timer.Stop()
	t.cancel(nil)
}

// WithGracePeriod returns a context that ends a grace period after ctx, with the same cause.
func WithGracePeriod(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	late, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(grace):
			cancel(context.Cause(ctx))
		case <-late.Done():
		}
	})
	return late, func() { stop(); cancel(nil) }
}
