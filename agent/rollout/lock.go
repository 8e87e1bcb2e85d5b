package rollout

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/pace"
	"rekindle/internal/sleep"
)

// turnKey is the cluster's lease for restarts that other nodes would notice.
const turnKey = storekey.RestartLock

var (
	// turnWait is how long a server waits for the lock at once, and turnRetry is when it tries again. The store sends no notifications.
	turnWait    = 20 * time.Second
	turnRetry   = pace.Scaled(10 * time.Second)
	othersPause = pace.Scaled(5 * time.Second) // between checks of the other nodes while one is down
)

// errRetired ends a turn, or the wait for one. A master that has retired is never healthy again, and would hold up those that stay.
var errRetired = errors.New("this master has stepped aside, because its instance is about to end")

// releaseFunc ends a turn with the restart's outcome: see apply.RestartLock.
type releaseFunc = func(ctx context.Context, failed error) error

// restartLock lets only one node at a time restart components that others depend on.
type restartLock struct {
	lock     *store.Lock
	health   func(ctx context.Context) error                       // checks this node once
	others   func(ctx context.Context) error                       // checks once that the cluster can tolerate the restart
	before   func(ctx context.Context) error                       // runs before the restart; may be nil
	baseline func(ctx context.Context) func(context.Context) error // see Coordinator.baseline; may be nil
	mark     func(ctx context.Context, restarting string) error    // records what this node restarts; "" means healthy again
	retired  func() bool                                           // see errRetired; may be nil
	limit    time.Duration                                         // how long the node may take to become healthy
	maxWait  time.Duration                                         // how long Take waits before it returns apply.ErrQueued; 0 means no limit
}

func (r *Coordinator) newLock(n Local) *restartLock {
	maxWait := turnWait
	if r.Once {
		maxWait = 0
	}
	lock := store.NewLock(n.records, turnKey, n.instance, r.Logger)
	lock.Observed = &r.turn
	return &restartLock{maxWait: maxWait, lock: lock, retired: r.Retired,
		health:   func(ctx context.Context) error { return r.Healthy(ctx, n) },
		others:   func(ctx context.Context) error { return r.checkRestart(ctx, n) },
		baseline: func(ctx context.Context) func(context.Context) error { return r.baseline(ctx, n) },
		mark:     func(ctx context.Context, what string) error { return r.mark(ctx, n, what) },
		limit:    n.timeouts.Unit,
	}
}

// Take implements apply.RestartLock.
func (t *restartLock) Take(ctx context.Context, what []string) (releaseFunc, error) {
	release, lost, err := t.acquire(ctx, strings.Join(what, ", "))
	if err != nil {
		return nil, err
	}
	return t.done(ctx, release, lost), nil
}

// acquire takes the lock and marks the node as restarting. While another node's outage makes a restart unsafe, it waits without holding
// the lock, because that node may need it to recover.
func (t *restartLock) acquire(ctx context.Context, what string) (func(context.Context) error, <-chan struct{}, error) {
	stopWaiting := func() {}
	defer func() { stopWaiting() }()
	waiting, cancel := context.WithCancel(ctx)
	if t.maxWait > 0 {
		waiting, cancel = context.WithTimeoutCause(ctx, t.maxWait, apply.ErrQueued)
	}
	defer cancel()
	for shown := ""; ; {
		err := t.checkSpare(ctx) // also check before acquiring: the lease holder may be the node that is down
		if err == nil {
			release, lost, failed := t.lock.Acquire(waiting)
			if failed != nil {
				return nil, nil, failed // apply adds the context
			}
			if err = t.checkSpare(ctx); err == nil && t.before != nil {
				err = t.before(ctx)
			}
			if err == nil {
				err = t.mark(ctx, what)
			}
			if err == nil {
				return release, lost, nil
			}
			if err := t.unlock(ctx, release); err != nil {
				return nil, nil, err
			}
		}
		if text := err.Error(); text != shown {
			stopWaiting()
			stopWaiting, shown = progress.Waiting(ctx, "turn: others", text), text
		}
		if sleep.About(waiting, othersPause) != nil {
			return nil, nil, fmt.Errorf("%w: %w", context.Cause(waiting), err)
		}
	}
}

// checkSpare returns an error unless the node may restart now.
func (t *restartLock) checkSpare(ctx context.Context) error {
	if t.isRetired() {
		return errRetired
	}
	return t.others(ctx)
}

func (t *restartLock) isRetired() bool { return t.retired != nil && t.retired() }

// recoveryCheck returns a health check that also covers everything that is healthy now.
func (t *restartLock) recoveryCheck(ctx context.Context) func(context.Context) error {
	recovered := func(context.Context) error { return nil }
	if t.baseline != nil {
		recovered = t.baseline(ctx)
	}
	return func(ctx context.Context) error {
		if t.isRetired() {
			return errRetired
		}
		return errors.Join(t.health(ctx), recovered(ctx))
	}
}

// done returns the function that releases the lock once the node has recovered.
func (t *restartLock) done(ctx context.Context, release func(context.Context) error, lost <-chan struct{}) releaseFunc {
	check := t.recoveryCheck(ctx)
	return func(ctx context.Context, failed error) error {
		if failed != nil { // apply reports this error; the node stays marked as restarting
			return t.unlock(ctx, release)
		}
		err := awaitSettled(ctx, check, t.limit, lost)
		if err == nil {
			err = t.mark(ctx, "")
		}
		return errors.Join(err, t.unlock(ctx, release))
	}
}

func (t *restartLock) unlock(ctx context.Context, release func(context.Context) error) error {
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return release(ending)
}

// errUnhealthy means that a node did not become healthy in time.
var errUnhealthy = errors.New("not healthy")

// awaitSettled returns once check has passed for settleTime. It fails if check fails after limit, or when lost is closed.
func awaitSettled(ctx context.Context, check func(context.Context) error, limit time.Duration, lost <-chan struct{}) error {
	wait := progress.WaitingOn(ctx, "turn: health", "this node to be healthy after a restart, before another node restarts")
	defer wait.Done()

	var w watch
	for {
		var failures []readiness.Failure
		err := check(ctx)
		if errors.Is(err, errRetired) {
			return err
		}
		if err != nil {
			wait.Update(err.Error())
			failures = []readiness.Failure{{}}
		}
		if found := w.judge(failures, limit); found == healthy {
			return nil
		} else if found != pending {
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
