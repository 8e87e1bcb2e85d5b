package sleep

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Retry says how a call that fails is repeated.
type Retry struct {
	First, Last time.Duration    // of the Backoff
	Attempts    int              // 0: until the context ends
	If          func(error) bool // whether another attempt may succeed; nil: always
	// Notify, if set, is called before each pause. Attempts count from 1.
	Notify func(attempt int, err error)
}

// Do calls try at least once, and returns its last error. If ctx ends the attempts, the error also wraps the context's cause.
func (r Retry) Do(ctx context.Context, try func(context.Context) error) error {
	for attempt := 1; ; attempt++ {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if err := r.After(ctx, attempt, err); err != nil {
			return err
		}
	}
}

// After is one step of Do, for a transfer that counts its attempts anew when it makes progress. It pauses and returns nil if another
// attempt may follow the one that failed with err.
func (r Retry) After(ctx context.Context, attempt int, err error) error {
	if attempt == r.Attempts || r.If != nil && !r.If(err) {
		return err
	}

	if ctx.Err() == nil {
		if r.Notify != nil {
			r.Notify(attempt, err)
		}
		if About(ctx, Backoff(attempt-1, r.First, r.Last)) == nil {
			return nil
		}
	}

	if cause := context.Cause(ctx); !errors.Is(err, cause) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}
