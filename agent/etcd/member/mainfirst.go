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
// servers more often without their etcd for events, and they then restart.
const mainWaitsFor = 30 * time.Second

var errMainWaits = reasons.Fail(reasons.EtcdBlocked, "wait: the agent tries again, and starts etcd main first",
	errors.New("etcd main is ready to start, and etcd events is not"))

// Apply applies a plan with an engine. An apply starts no member before all are prepared, so two nodes could each wait for a member
// that the other has prepared. Apply therefore starts main alone if events holds it up or fails, with an API server that
// keeps events in main. It then applies the whole plan, and waits for events as long as the engine allows.
// Nothing else may apply a plan with the engine meanwhile.
func (d Preparer) Apply(ctx context.Context, engine *apply.Engine, want *plan.Plan) (apply.Report, error) {
	at := slices.IndexFunc(want.Etcd, func(m plan.Etcd) bool { return m.Name == "main" })
	if at < 0 || len(want.Etcd) == 1 {
		return engine.Apply(ctx, want)
	}
	defer func(was apply.Etcd) { engine.Etcd = was }(engine.Etcd)
	engine.Etcd = mainFirst{d}
	want = staysSpared(ctx, engine.Host, want)

	report, err := engine.Apply(ctx, want)
	other, mainIsPrepared := errors.AsType[*apply.OtherEtcdError](err)
	if !mainIsPrepared || ctx.Err() != nil || d.runs(ctx, want.Etcd[1-at]) {
		return report, err
	}

	d.Logger.Warn("running etcd main without the node's other member", "etcd", "main", "why", other)
	only, err := withOnly(want, want.Etcd[at])
	if err != nil {
		return report, err
	}
	engine.Etcd = d
	changes, err := d.startAlone(ctx, engine, only)
	changes = append(report.Changes, changes...)
	if err == nil {
		report, err = engine.Apply(ctx, want)
		changes = append(changes, report.Changes...)
	}
	report.Changes = changes
	return report, err
}

// startAlone starts and confirms the only member of a plan. It does not take the restart lock, because the lock's holder waits for
// all of its members.
func (d Preparer) startAlone(ctx context.Context, engine *apply.Engine, want *plan.Plan) ([]apply.Change, error) {
	defer func(was apply.RestartLock) { engine.RestartLock = was }(engine.RestartLock)
	engine.RestartLock = onlyAPIServer{}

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

// onlyAPIServer is a restart lock that is free for the API server alone, which is of no use while it asks for a member that is down.
type onlyAPIServer struct{}

// Take implements apply.RestartLock.
func (onlyAPIServer) Take(_ context.Context, what []string) (func(context.Context, error) error, error) {
	if len(what) != 1 || what[0] != plan.APIServerManifest {
		return nil, apply.ErrQueued
	}
	return func(context.Context, error) error { return nil }, nil
}

// withOnly returns a plan in which the node's other members have no configuration and do not run. Their data stays as it is.
func withOnly(want *plan.Plan, kept plan.Etcd) (*plan.Plan, error) {
	only := *want
	only.Etcd, only.Files, only.Units = []plan.Etcd{kept}, slices.Clone(want.Files), slices.Clone(want.Units)

	for _, other := range want.Etcd {
		if other.Name == kept.Name {
			continue
		}
		only.Files = slices.DeleteFunc(only.Files, func(f plan.File) bool { return f.Path == manifestOf(other) })
		if err := only.KeepEventsInMain(other); err != nil {
			return nil, err
		}
		for i, unit := range only.Units {
			if unit.Name == other.Unit {
				only.Units[i] = plan.Unit{Name: unit.Name, State: plan.Stopped}
			}
		}
	}
	return &only, nil
}

// mainFirst is a Preparer that gives up on a member with errMainWaits, if that member holds up main.
type mainFirst struct{ Preparer }

// Prepare implements apply.Etcd.
func (d mainFirst) Prepare(ctx context.Context, member plan.Etcd, read func(string) ([]byte, error), first func() bool) ([]byte, error) {
	if member.Name == "main" {
		return d.Preparer.Prepare(ctx, member, read, first)
	}

	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	watching.Go(func() {
		for since := time.Now(); sleep.For(ctx, time.Second) == nil; {
			switch {
			case !first() || d.runs(ctx, member):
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

// runs reports whether a member is known to run. One whose disk fails does not.
func (d Preparer) runs(ctx context.Context, member plan.Etcd) bool {
	busy, err := d.Disk.Busy(ctx, member)
	return err == nil && busy
}
