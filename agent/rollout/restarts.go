package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/restartlock"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

// LockFunc adapts a function to apply.RestartLock. A method on Coordinator would work too, but putting it behind an interface defeats the
// linker's dead code elimination (docs/decisions/005).
type LockFunc func(ctx context.Context, what []string) (restartlock.Release, error)

// Take implements apply.RestartLock.
func (t LockFunc) Take(ctx context.Context, what []string) (restartlock.Release, error) {
	return t(ctx, what)
}

// everywhere are the units that run on every node.
var everywhere = []string{"containerd.service", "kubelet.service"}

// RestartLock returns the lock for the apply engine. Servers take the lock in the store, and workers ask for a turn.
func (r *Coordinator) RestartLock(n Local) apply.RestartLock {
	return LockFunc(func(ctx context.Context, what []string) (restartlock.Release, error) {
		free := func(context.Context, error) error { return nil }
		if r.Follower.RestartsFreely() {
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
		lock.Before = func(ctx context.Context) error { return r.backUpBeforeUpgrade(ctx, n) }
		done, err := lock.Take(ctx, what)
		if errors.Is(err, apply.ErrQueued) {
			r.Spawn(func(ctx context.Context) {
				if sleep.About(ctx, restartlock.RetryAfter) == nil {
					r.Resync()
				}
			})
		}
		return done, err
	})
}

// askToRestart asks for a turn through the Follower. It does not wait: the answer triggers another resync.
func (r *Coordinator) askToRestart(ctx context.Context, n Local, what []string) (restartlock.Release, error) {
	f := r.Follower
	wanted := record.Request{What: strings.Join(what, ", "), Publication: n.objects.Publication().Short(),
		Drain: r.NeedsDrain(n), AnyTime: true}
	waiting, isNew := f.AskToRestart(wanted)
	if isNew {
		r.nudge()
	}
	if answer := waiting.Answer(); !answer.Granted {
		waiting.Postpone()
		return nil, fmt.Errorf("%w: %s", apply.ErrQueued, answer.Waits)
	}

	recovered := r.baseline(ctx, n)
	return func(ctx context.Context, failed error) (err error) {
		if failed == nil {
			err = restartlock.AwaitSettled(ctx, recovered, n.timeouts.Unit, nil)
		}
		if failed != nil || err != nil { // the node keeps its turn, which stops the others
			waiting.Fail()
			return err
		}
		f.EndRestart(waiting)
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
	exempt := watch.Components(n.evidence(ctx)) // a probe that was skipped may fail when it is repeated
	return func(ctx context.Context) error {
		failures := watch.Without(n.failures(ctx), exempt...)
		if r.Ending.Load() { // the node starts no more pods, so their results would never come
			failures = slices.DeleteFunc(failures, func(f readiness.Failure) bool { return f.Unknown })
		}
		if len(failures) > 0 {
			return errors.New(watch.Explain(failures))
		}
		return nil
	}
}

// MaintenanceLock is the servers' lock for etcd maintenance. It does not wait for a node that is unhealthy after a restart, because that
// node may need maintenance to free space in a full database.
func (r *Coordinator) MaintenanceLock(n Local) apply.RestartLock {
	lock := r.newLock(n)
	lock.Others = func(ctx context.Context) error { return n.members().CheckQuorum(ctx) }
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

func (r *Coordinator) newLock(n Local) *restartlock.Lock {
	maxWait := restartlock.MaxWait
	if r.Once {
		maxWait = 0
	}
	lock := store.NewLock(n.records, restartlock.Key, n.instance, r.Logger)
	lock.Observed = &r.turn
	return &restartlock.Lock{MaxWait: maxWait, Lease: lock, Retired: r.Retired,
		Health:   func(ctx context.Context) error { return r.Healthy(ctx, n) },
		Others:   func(ctx context.Context) error { return r.checkRestart(ctx, n) },
		Baseline: func(ctx context.Context) func(context.Context) error { return r.baseline(ctx, n) },
		Mark:     func(ctx context.Context, what string) error { return r.mark(ctx, n, what) },
		Limit:    n.timeouts.Unit,
	}
}
