package aside

import (
	"context"
	"errors"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/etcd"
	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// Lock is a restart lock whose holder steps aside before it restarts etcd or the API server.
type Lock struct {
	apply.RestartLock
	Members []plan.Etcd
	Step    func(context.Context, Work) (back func())
	Logger  *slog.Logger
	// CheckQuorum returns etcd.ErrNoSpare if etcd needs this node's members now. Other errors mean that it cannot tell.
	CheckQuorum func(context.Context) error
	// MustRestart reports whether a restart goes ahead after waiting for the quorum in vain. Otherwise it is given up.
	MustRestart func() bool
}

const (
	// quorumWithin is how long a restart waits for a member that has gone while this master stepped aside. Its API server is off meanwhile.
	quorumWithin = 3 * time.Minute
	// quorumLimit bounds one check, which needs the store. A node must be able to go back without that.
	quorumLimit = 10 * time.Second
	// spareChecks is how many checks in a row end that wait, or skip it without a clear answer. One late answer can make etcd seem down.
	// More keep the API server off for longer.
	spareChecks = 3
	// checkEvery is the pause between two checks. It outlasts an election.
	checkEvery = 2 * time.Second
)

// Take implements apply.RestartLock.
func (l Lock) Take(ctx context.Context, what []string) (func(context.Context, error) error, error) {
	done, err := l.RestartLock.Take(ctx, what)
	work, needed := For(l.Members, what)
	if err != nil || !needed {
		return done, err
	}

	back := l.Step(ctx, work)
	finish := func(ctx context.Context, failed error) error {
		back()
		return done(ctx, failed)
	}
	if !work.StopsEtcd {
		return finish, nil
	}

	if err := l.awaitQuorum(ctx); err != nil {
		if !l.MustRestart() {
			return nil, errors.Join(err, finish(ctx, nil))
		}
		l.Logger.Warn("etcd restarts although it may lose its quorum: `rekindle etcd members` shows which member is missing", "error", err)
	}
	return finish, nil
}

// checkQuorum fails if the check was cut short, because all members look dead then.
func (l Lock) checkQuorum(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, quorumLimit)
	defer cancel()

	err := l.CheckQuorum(ctx)
	if ctx.Err() != nil && !errors.Is(err, etcd.ErrNoSpare) {
		return ctx.Err()
	}
	return err
}

// retryQuorumCheck returns etcd.ErrNoSpare or nil. It repeats a check that cannot tell.
func (l Lock) retryQuorumCheck(ctx context.Context) error {
	for checks := 1; ; checks++ {
		if err := l.checkQuorum(ctx); err == nil || errors.Is(err, etcd.ErrNoSpare) {
			return err
		}
		if checks == spareChecks || sleep.For(ctx, checkEvery) != nil {
			return nil
		}
	}
}

// awaitQuorum repeats the lock's check, because another master may have failed since the turn began. It waits only for a known lack:
// the API server is off meanwhile, and may be the only one.
func (l Lock) awaitQuorum(ctx context.Context) error {
	err := l.retryQuorumCheck(ctx)
	if err == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, quorumWithin)
	defer cancel()
	wait := progress.WaitingOn(ctx, "turn: others", "etcd to spare this member")
	defer wait.Done()

	wait.Update(err.Error())
	for passed := 0; passed < spareChecks; {
		if sleep.For(ctx, checkEvery) != nil {
			return err
		}
		passed++
		if failed := l.checkQuorum(ctx); failed != nil && !errors.Is(failed, etcd.ErrSeemsDown) {
			wait.Update(failed.Error())
			passed = 0
		}
	}
	return nil
}

// For returns the work of restarting these units and manifests, and whether a master steps aside for it.
func For(members []plan.Etcd, what []string) (work Work, needed bool) {
	var names []string
	for _, name := range what {
		isEtcd := slices.ContainsFunc(members, func(m plan.Etcd) bool { return name == m.Unit || name == kubelet.ManifestOf("etcd-"+m.Name) })
		if isEtcd || name == kubelet.ManifestOf(apiServer) {
			names = append(names, strings.TrimSuffix(path.Base(name), path.Ext(name)))
		}
		work.StopsEtcd = work.StopsEtcd || isEtcd
	}

	work.Why = "restart of " + strings.Join(names, ", ")
	return work, len(names) > 0
}
