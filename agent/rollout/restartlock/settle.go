package restartlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/progress"
)

// errUnhealthy means that a node did not become healthy in time.
var errUnhealthy = errors.New("not healthy")

// AwaitSettled returns once check has passed for watch.SettleTime. It fails if check still fails after limit, or when lost is
// closed.
func AwaitSettled(ctx context.Context, check func(context.Context) error, limit time.Duration, lost <-chan struct{}) error {
	wait := progress.WaitingOn(ctx, "turn: health", "this node to be healthy after a restart, before another node restarts")
	defer wait.Done()

	var w watch.Watch
	for {
		var failures []readiness.Failure
		err := check(ctx)
		if errors.Is(err, ErrRetired) {
			return err
		}
		if err != nil {
			wait.Update(err.Error())
			failures = []readiness.Failure{{}}
		}
		if found := w.Judge(failures, limit); found == watch.Healthy {
			return nil
		} else if found != watch.Pending {
			return fmt.Errorf("%w %s after its restart: %w", errUnhealthy, limit, err)
		}

		select {
		case <-time.After(time.Second):
		case <-lost:
			return errors.New("another node took the restart lock before this one was healthy")
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}
