package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/internal/sleep"
)

// restart is a worker's wish to restart units for another cause than a publication, such as a renewed CA or changed user-data.
type restart struct {
	request *Request
	answer  atomic.Pointer[Answer]
	begun   atomic.Bool // a resync has been asked to use the turn
	failed  atomic.Bool
}

// LockFunc adapts a function to apply.RestartLock. A method on Coordinator would work too, but putting it behind an interface defeats the
// linker's dead code elimination (docs/decisions/005).
type LockFunc func(ctx context.Context, what []string) (releaseFunc, error)

// Take implements apply.RestartLock.
func (t LockFunc) Take(ctx context.Context, what []string) (releaseFunc, error) { return t(ctx, what) }

// everywhere are the units that run on every node.
var everywhere = []string{"containerd.service", "kubelet.service"}

// RestartLock returns the lock for the apply engine. Servers take the lock in the store, and workers ask for a turn.
func (r *Coordinator) RestartLock(n Local) apply.RestartLock {
	return LockFunc(func(ctx context.Context, what []string) (releaseFunc, error) {
		free := func(context.Context, error) error { return nil }
		if r.Follower.restartsFreely.Load() {
			return free, nil
		}
		if !slices.ContainsFunc(what, func(name string) bool { return !slices.Contains(everywhere, name) }) {
			kubelet, err := r.Units.State(ctx, "kubelet.service")
			// No turn is needed at boot, when containerd may already be running, or for `run --once`, which must act immediately.
			if err != nil || kubelet.Active != "active" || r.Once {
				return free, err
			}
		}
		if !n.isServer() && !r.Once {
			return r.askToRestart(ctx, n, what)
		}

		if n.members().LockedOut(ctx) { // the members that have restarted cannot become healthy before this one does
			r.Logger.Warn("restarting without a turn: etcd does not accept this node's certificates any more")
			return free, nil
		}

		lock := r.newLock(n)
		lock.before = func(ctx context.Context) error { return r.backUpBeforeUpgrade(ctx, n) }
		done, err := lock.Take(ctx, what)
		if errors.Is(err, apply.ErrQueued) {
			r.Spawn(func(ctx context.Context) {
				if sleep.About(ctx, turnRetry) == nil {
					r.Resync()
				}
			})
		}
		return done, err
	})
}

// MustRestart reports whether a restart cannot be left for later: the node goes back, or a new agent goes on with its turn.
func (f *Follower) MustRestart() bool { return f.goesBack.Load() || f.InTurn() && !f.up.Load() }

// askToRestart asks for a turn through the Follower. It does not wait: the answer triggers another resync.
func (r *Coordinator) askToRestart(ctx context.Context, n Local, what []string) (releaseFunc, error) {
	f := r.Follower
	wanted := Request{What: strings.Join(what, ", "), Publication: n.objects.Publication().Short(), Drain: r.NeedsDrain(n), AnyTime: true}
	waiting := f.restart.Load()
	if waiting == nil || wanted.renewed(waiting.request) != waiting.request {
		waiting = &restart{request: wanted.renewed(nil)}
		waiting.answer.Store(&Answer{Waits: unanswered})
		f.restart.Store(waiting)
		r.nudge()
	}
	if answer := waiting.answer.Load(); !answer.Granted {
		waiting.begun.Store(false)
		return nil, fmt.Errorf("%w: %s", apply.ErrQueued, answer.Waits)
	}

	recovered := r.baseline(ctx, n)
	return func(ctx context.Context, failed error) (err error) {
		if failed == nil {
			err = awaitSettled(ctx, recovered, n.timeouts.Unit, nil)
		}
		if failed != nil || err != nil { // the node keeps its turn, which stops the others
			waiting.failed.Store(true)
			return err
		}
		f.restart.CompareAndSwap(waiting, nil)
		r.nudge()
		return nil
	}, nil
}

// NeedsDrain reports whether a plan changes the minor version of the running kubelet.
func (r *Coordinator) NeedsDrain(n Local) bool {
	own, _, _ := r.OwnNode.Get()
	if own == nil {
		return false
	}
	runs, errRuns := version.ParseGeneric(own.Status.NodeInfo.KubeletVersion)
	next, errNext := version.ParseGeneric(n.version)
	return errRuns == nil && errNext == nil && runs.Minor() != next.Minor()
}

// baseline returns a check, for after a restart, that nothing fails that works now.
func (r *Coordinator) baseline(ctx context.Context, n Local) func(context.Context) error {
	exempt := components(n.evidence(ctx)) // a probe that was skipped may fail when it is repeated
	return func(ctx context.Context) error {
		failures := without(n.failures(ctx), exempt...)
		if r.Ending.Load() { // the node starts no more pods, so their results would never come
			failures = slices.DeleteFunc(failures, func(f readiness.Failure) bool { return f.Unknown })
		}
		if len(failures) > 0 {
			return errors.New(explain(failures))
		}
		return nil
	}
}

// MaintenanceLock is the servers' lock for etcd maintenance. It does not wait for a node that is unhealthy after a restart, because that
// node may need maintenance to free space in a full database.
func (r *Coordinator) MaintenanceLock(n Local) apply.RestartLock {
	lock := r.newLock(n)
	lock.others = func(ctx context.Context) error { return n.members().CheckQuorum(ctx) }
	return lock
}

// RestartUnit restarts an unresponsive unit. A server takes the lock first, so control plane pods do not all stop at once.
func (r *Coordinator) RestartUnit(ctx context.Context, n Local, unit string) error {
	done := func(context.Context, error) error { return nil }
	if n.isServer() {
		var err error
		if done, err = r.newLock(n).Take(ctx, []string{unit}); err != nil {
			return fmt.Errorf("turn: %w", err)
		}
	}
	err := r.Units.Do(ctx, "restart", unit)
	return errors.Join(err, done(ctx, err))
}
