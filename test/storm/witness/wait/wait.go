// Package wait polls until a condition holds. It is apart from package witness, so that tests without Kubernetes need not link client-go.
package wait

import (
	"context"
	"fmt"
	"testing"
	"time"

	"rekindle/internal/sleep"
)

// The pause between attempts is a twentieth of the time so far, within these bounds. Short waits stay exact, and long ones cheap.
const (
	shortestPause = 20 * time.Millisecond
	longestPause  = 250 * time.Millisecond
)

// For calls ask until it succeeds. If ctx ends first, the error is that of the last attempt that was not cut short.
func For(ctx context.Context, what string, ask func() error) error {
	var last error
	for start := time.Now(); ; {
		err := ask()
		if err == nil {
			return nil
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}

		if sleep.For(ctx, min(max(time.Since(start)/20, shortestPause), longestPause)) != nil {
			return fmt.Errorf("%s: not within %s: %w", what, time.Since(start).Round(time.Second), last)
		}
	}
}

// Must is For, and ends the test on a failure. It returns how long it has waited.
func Must(ctx context.Context, t testing.TB, what string, ask func() error) time.Duration {
	t.Helper()
	start := time.Now()
	if err := For(ctx, what, ask); err != nil {
		t.Fatal(err)
	}
	return time.Since(start).Round(10 * time.Millisecond)
}

// Within is Must with a limit in place of a context.
func Within(t testing.TB, limit time.Duration, what string, ask func() error) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return Must(ctx, t, what, ask)
}

// Until returns at a moment, or with the cause of ctx if that ends first.
func Until(ctx context.Context, moment time.Time) error {
	return sleep.For(ctx, time.Until(moment))
}
