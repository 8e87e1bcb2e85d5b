package restart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/node"
	"rekindle/agent/progress"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
)

// turnKey is the cluster's lease for restarts that other nodes would notice.
const turnKey = "locks/turn.json"

// How long a node must stay healthy before others may restart, and how often it is checked.
const (
	settleTime  = 20 * time.Second // the kubelet notices a changed static pod and stops the old one within it
	healthPause = time.Second
	othersPause = 5 * time.Second // between checks of the other nodes while one is down
)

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
	limit    time.Duration                                         // how long the node may take to become healthy
	maxWait  time.Duration                                         // how long Take waits before it returns ErrQueued; 0 means no limit
}

// Lock returns the cluster-wide restart lock.
func (r *Coordinator) Lock(n *node.Node) apply.RestartLock { return r.newLock(n) }

// MaintenanceLock is Lock for etcd maintenance, which starts nothing from a new edition. It waits neither for a newer edition nor for a
// node that is unhealthy with one, because that node may need maintenance to free space in a full database.
func (r *Coordinator) MaintenanceLock(n *node.Node) apply.RestartLock {
	turn := r.newLock(n)
	turn.before = nil
	turn.others = func(ctx context.Context) error { return r.checkQuorum(ctx, n) }
	return turn
}

func (r *Coordinator) newLock(n *node.Node) *restartLock {
	maxWait := turnWait
	if r.Once {
		maxWait = 0
	}
	lock := store.NewLock(n.Records, turnKey, n.Facts.Instance.ID, r.Logger)
	lock.Observed = &r.turn
	return &restartLock{maxWait: maxWait, lock: lock,
		health: func(ctx context.Context) error { return r.healthy(ctx, n) },
		others: func(ctx context.Context) error { return r.checkRestart(ctx, n) },
		before: func(ctx context.Context) error {
			if err := r.checkNewerEdition(ctx, n); err != nil {
				return err
			}
			return r.backUpBeforeUpgrade(ctx, n)
		},
		baseline: func(ctx context.Context) func(context.Context) error { return r.baseline(ctx, n) },
		mark:     func(ctx context.Context, what string) error { return r.mark(ctx, n, what) },
		limit:    healthTimeout(n),
	}
}

// Take implements apply.RestartLock. While another node's outage makes a restart unsafe, Take waits without holding the lock, because
// that node may need it to recover.
func (t *restartLock) Take(ctx context.Context, what []string) (releaseFunc, error) {
	stopWaiting := func() {}
	defer func() { stopWaiting() }()
	waiting, cancel := context.WithCancel(ctx)
	if t.maxWait > 0 {
		waiting, cancel = context.WithTimeoutCause(ctx, t.maxWait, ErrQueued)
	}
	defer cancel()
	for shown := ""; ; {
		err := t.others(ctx) // also check before acquiring: the lease holder may be the node that is down
		if err == nil {
			release, lost, failed := t.lock.Acquire(waiting)
			if failed != nil {
				return nil, failed // apply adds the context
			}
			if err = t.others(ctx); err == nil && t.before != nil {
				err = t.before(ctx)
			}
			if err == nil {
				err = t.mark(ctx, strings.Join(what, ", "))
			}
			if err == nil {
				return t.done(ctx, release, lost), nil
			}
			if err := t.unlock(ctx, release); err != nil {
				return nil, err
			}
		}
		if errors.Is(err, ErrQueued) {
			return nil, err // only a new edition can resolve this
		}
		if text := err.Error(); text != shown {
			stopWaiting()
			stopWaiting, shown = progress.Waiting(ctx, "turn: others", text), text
		}
		if sleep.For(waiting, othersPause) != nil {
			return nil, fmt.Errorf("%w: %w", context.Cause(waiting), err)
		}
	}
}

// recoveryCheck returns a health check that also covers everything that is healthy now.
func (t *restartLock) recoveryCheck(ctx context.Context) func(context.Context) error {
	if t.baseline == nil {
		return t.health
	}
	recovered := t.baseline(ctx)
	return func(ctx context.Context) error { return errors.Join(t.health(ctx), recovered(ctx)) }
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

// RestartUnit restarts an unresponsive unit. A master takes the restart lock first, so control plane pods do not all stop at once.
func (r *Coordinator) RestartUnit(ctx context.Context, n *node.Node, unit string) error {
	done := func(context.Context, error) error { return nil }
	if isServer(n) {
		var err error
		if done, err = r.Lock(n).Take(ctx, []string{unit}); err != nil {
			return fmt.Errorf("turn: %w", err)
		}
	}
	err := r.Units.Do(ctx, "restart", unit)
	return errors.Join(err, done(ctx, err))
}

// lockFunc adapts a function to apply.RestartLock. A method on Agent would work too, but putting Agent behind an interface defeats the
// linker's dead code elimination (docs/decisions/005).
type lockFunc func(ctx context.Context, what []string) (releaseFunc, error)

// Take implements apply.RestartLock.
func (t lockFunc) Take(ctx context.Context, what []string) (releaseFunc, error) {
	return t(ctx, what)
}

// RestartLock returns the lock for the apply engine. Taking it also starts a trial, so that the node can roll back.
func (r *Coordinator) RestartLock(n *node.Node) lockFunc {
	return func(ctx context.Context, what []string) (releaseFunc, error) {
		if err := r.checkImages(n); err != nil {
			return nil, err
		}
		done, err := r.lockOrWave(ctx, n, what)
		if err == nil {
			r.beginTrial(ctx, n, r.healthyComponents(ctx, n))
		}
		return done, err
	}
}

// lockOrWave chooses between the cluster-wide lock and a turn in a wave.
func (r *Coordinator) lockOrWave(ctx context.Context, n *node.Node, what []string) (releaseFunc, error) {
	needsLock := func(name string) bool { return !slices.Contains(waveUnits, name) }
	if !slices.ContainsFunc(what, needsLock) {
		kubelet, err := r.Units.State(ctx, "kubelet.service")
		// No turn is needed at boot, when containerd may already be running, or for `run --once`, which must act immediately.
		if err != nil || kubelet.Active != "active" || r.Once {
			return func(context.Context, error) error { return nil }, err
		}
	}
	if isServer(n) || !n.Registers() || slices.ContainsFunc(what, needsLock) {
		done, err := r.Lock(n).Take(ctx, what)
		if errors.Is(err, ErrQueued) {
			r.Spawn(func(ctx context.Context) {
				if sleep.For(ctx, turnRetry) == nil {
					r.Resync()
				}
			})
		}
		return done, err
	}
	return r.wave(ctx, n, what)
}
