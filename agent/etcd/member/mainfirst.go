package member

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// mainWaitsFor is how long the prepared member of main waits for the node's other member. More prolongs an outage; less starts API
// servers more often before their etcd for events.
const mainWaitsFor = 30 * time.Second

var errMainWaits = reasons.Fail(reasons.EtcdBlocked, "wait: the agent tries again, and starts etcd main first",
	errors.New("etcd main is ready to start, and etcd events is not"))

// Apply applies a plan with an engine. An apply starts no member before all are prepared, so two nodes could each wait for a member
// that the other has prepared. Apply therefore starts main alone if events holds it up, and then applies the whole plan.
// Nothing else may apply a plan with the engine meanwhile.
func (d Preparer) Apply(ctx context.Context, engine *apply.Engine, want *plan.Plan) (apply.Report, error) {
	at := slices.IndexFunc(want.Etcd, func(m plan.Etcd) bool { return m.Name == "main" })
	if at < 0 || len(want.Etcd) == 1 {
		return engine.Apply(ctx, want)
	}
	defer func(was apply.Etcd) { engine.Etcd = was }(engine.Etcd)
	engine.Etcd = mainFirst{Preparer: d, main: want.Etcd[at]}

	report, err := engine.Apply(ctx, want)
	if !errors.Is(err, errMainWaits) {
		return report, err
	}

	d.Logger.Warn("starting etcd main before the node's other member is prepared", "etcd", "main")
	changes, err := d.startAlone(ctx, engine, withOnly(want, want.Etcd[at]))
	changes = append(report.Changes, changes...)
	if err == nil {
		report, err = engine.Apply(ctx, want)
		changes = append(changes, report.Changes...)
	}
	report.Changes = changes
	return report, err
}

// startAlone starts and confirms the only member of a plan. It restarts nothing that needs the restart lock, because the lock's holder
// waits for all of its members.
func (d Preparer) startAlone(ctx context.Context, engine *apply.Engine, want *plan.Plan) ([]apply.Change, error) {
	defer func(was apply.RestartLock) { engine.RestartLock = was }(engine.RestartLock)
	engine.RestartLock = noRestarts{}

	started, err := engine.Apply(ctx, want)
	if err != nil && !errors.Is(err, apply.ErrNoRestartLock) {
		return started.Changes, err
	}

	limited, cancel := context.WithTimeout(ctx, engine.Timeouts.Etcd)
	defer cancel()
	if _, err := d.Confirm(limited, want.Etcd[0]); err != nil {
		return started.Changes, err
	}

	settled, err := engine.Apply(ctx, want) // the state "new" must not stay in the configuration while events waits
	if errors.Is(err, apply.ErrNoRestartLock) {
		err = nil
	}
	return append(started.Changes, settled.Changes...), err
}

// noRestarts is a restart lock that is never free.
type noRestarts struct{}

// Take implements apply.RestartLock.
func (noRestarts) Take(context.Context, []string) (func(context.Context, error) error, error) {
	return nil, apply.ErrQueued
}

// withOnly returns a plan in which the node's other members have no configuration and do not run. Their data stays as it is.
func withOnly(want *plan.Plan, kept plan.Etcd) *plan.Plan {
	only := *want
	only.Etcd, only.Files, only.Units = []plan.Etcd{kept}, slices.Clone(want.Files), slices.Clone(want.Units)

	for _, other := range want.Etcd {
		if other.Name == kept.Name {
			continue
		}
		only.Files = slices.DeleteFunc(only.Files, func(f plan.File) bool { return f.Path == manifestOf(other) })
		for i, unit := range only.Units {
			if unit.Name == other.Unit {
				only.Units[i] = plan.Unit{Name: unit.Name, State: plan.Stopped}
			}
		}
	}
	return &only
}

// mainFirst is a Preparer that gives up on a member with errMainWaits, if that member holds up main.
type mainFirst struct {
	Preparer
	main plan.Etcd
}

// Prepare implements apply.Etcd.
func (d mainFirst) Prepare(ctx context.Context, member plan.Etcd, read func(string) ([]byte, error), first func() bool) ([]byte, error) {
	if member.Name == d.main.Name {
		return d.Preparer.Prepare(ctx, member, read, first)
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	watching.Go(func() {
		for since := time.Now(); sleep.For(ctx, time.Second) == nil; {
			switch {
			case !first() || !d.isDown(ctx, d.main) || !d.isDown(ctx, member):
				since = time.Now()
			case time.Since(since) >= mainWaitsFor:
				end(errMainWaits)
			}
		}
	})

	config, err := d.Preparer.Prepare(ctx, member, read, first)
	if err != nil && errors.Is(context.Cause(ctx), errMainWaits) {
		return nil, errMainWaits
	}
	return config, err
}

// isDown reports whether a member is known not to run.
func (d mainFirst) isDown(ctx context.Context, member plan.Etcd) bool {
	busy, err := d.Disk.Busy(ctx, member)
	return err == nil && !busy
}
