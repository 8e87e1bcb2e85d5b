// Package restartlock lets one server at a time restart etcd or its API server, and holds the lock until that server is healthy again.
package restartlock

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/pace"
	"rekindle/internal/sleep"
)

// Key is the cluster's lease for restarts that other nodes would notice.
const Key = storekey.RestartLock

var (
	// MaxWait is how long a server waits for the lock in one attempt, and RetryAfter is the pause before the next attempt. The
	// store sends no notifications.
	MaxWait     = 20 * time.Second
	RetryAfter  = pace.Scaled(10 * time.Second)
	othersPause = pace.Scaled(5 * time.Second) // between checks of the other nodes while one is down
)

// ErrRetired ends a turn, or the wait for a turn. A master that has retired never becomes healthy again, and would hold up the
// other masters.
var ErrRetired = errors.New("this master has stepped aside, because its instance is about to shut down")

// Release ends a turn with the restart's outcome: see apply.RestartLock.
type Release = func(ctx context.Context, failed error) error

// Lock lets only one node at a time restart components that others depend on.
type Lock struct {
	Lease    *store.Lock
	Health   func(ctx context.Context) error                       // checks this node once
	Others   func(ctx context.Context) error                       // checks once that the cluster can tolerate the restart
	Before   func(ctx context.Context) error                       // runs before the restart; may be nil
	Baseline func(ctx context.Context) func(context.Context) error // returns a check of all that works now; may be nil
	Mark     func(ctx context.Context, restarting string) error    // records what this node restarts; "" means healthy again
	Retired  func() bool                                           // see ErrRetired; may be nil
	Limit    time.Duration                                         // how long the node may take to become healthy
	MaxWait  time.Duration                                         // until Take returns apply.ErrQueued; 0 means no limit
}

// Take implements apply.RestartLock.
func (l *Lock) Take(ctx context.Context, what []string) (Release, error) {
	release, lost, err := l.Acquire(ctx, strings.Join(what, ", "))
	if err != nil {
		return nil, err
	}
	return l.done(ctx, release, lost), nil
}

// Acquire takes the lock and marks the node as restarting. While another node's outage makes a restart unsafe, it waits without holding
// the lock, because that node may need it to recover.
func (l *Lock) Acquire(ctx context.Context, what string) (func(context.Context) error, <-chan struct{}, error) {
	stopWaiting := func() {}
	defer func() { stopWaiting() }()
	waiting, cancel := context.WithCancel(ctx)
	if l.MaxWait > 0 {
		waiting, cancel = context.WithTimeoutCause(ctx, l.MaxWait, apply.ErrQueued)
	}
	defer cancel()
	for shown := ""; ; {
		err := l.checkSpare(ctx) // also check before acquiring: the lease holder may be the node that is down
		if err == nil {
			release, lost, failed := l.Lease.Acquire(waiting)
			if failed != nil {
				return nil, nil, failed // apply adds the context
			}
			if err = l.checkSpare(ctx); err == nil && l.Before != nil {
				err = l.Before(ctx)
			}
			if err == nil {
				err = l.Mark(ctx, what)
			}
			if err == nil {
				return release, lost, nil
			}
			if err := l.Unlock(ctx, release); err != nil {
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
func (l *Lock) checkSpare(ctx context.Context) error {
	if l.isRetired() {
		return ErrRetired
	}
	return l.Others(ctx)
}

func (l *Lock) isRetired() bool { return l.Retired != nil && l.Retired() }

// recoveryCheck returns a health check that also covers everything that is healthy now.
func (l *Lock) recoveryCheck(ctx context.Context) func(context.Context) error {
	recovered := func(context.Context) error { return nil }
	if l.Baseline != nil {
		recovered = l.Baseline(ctx)
	}
	return func(ctx context.Context) error {
		if l.isRetired() {
			return ErrRetired
		}
		return errors.Join(l.Health(ctx), recovered(ctx))
	}
}

// done returns the function that releases the lock once the node has recovered.
func (l *Lock) done(ctx context.Context, release func(context.Context) error, lost <-chan struct{}) Release {
	check := l.recoveryCheck(ctx)
	return func(ctx context.Context, failed error) error {
		if failed != nil { // apply reports this error; the node stays marked as restarting
			return l.Unlock(ctx, release)
		}
		err := AwaitSettled(ctx, check, l.Limit, lost)
		if err == nil {
			err = l.Mark(ctx, "")
		}
		return errors.Join(err, l.Unlock(ctx, release))
	}
}

// Unlock gives back a lock from Acquire, even if ctx has ended.
func (l *Lock) Unlock(ctx context.Context, release func(context.Context) error) error {
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return release(ending)
}
