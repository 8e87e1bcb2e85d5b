// Package agent is the top level of the node agent. Run boots the node and then keeps it in line with its plan.
package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/host"
	"rekindle/agent/images"
	"rekindle/agent/join"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/sysctl"
	"rekindle/agent/status"
	"rekindle/agent/status/metrics"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// ErrRestart means that the caller must call Run again, for instance because a publication has changed the node's name.
var ErrRestart = rollout.ErrRestart

// Run retries the boot until it succeeds, then keeps the node in line with its plan until ctx ends.
func Run(ctx context.Context, options Options) (err error) {
	a := newAgent(options)
	a.readOnly = false
	unlock, err := a.lock()
	if err != nil {
		return err
	}
	defer unlock()
	path, err := a.Host.Path(StatusPath)
	if err != nil {
		return err
	}
	a.Recorder = status.NewRecorder(path, a.Version, a.Logger)
	a.Metrics = metrics.New(a.Recorder, join.Reasons()...)
	if a.Once {
		a.Recorder.SetOnce() // so the status does not treat the agent's exit as a problem
	}
	defer func() { err = errors.Join(err, a.Recorder.Close()) }()
	defer a.Background.Wait()
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	a.restart = func() { stop(ErrRestart) }
	a.Spawn = func(loop func(context.Context)) { a.Background.Go(func() { loop(running) }) }
	a.supervisor = service.NewSupervisor(a.Spawn, a.Logger)
	a.Spawn(a.feedWatchdog)
	a.Spawn(a.bulletins.Run)
	if !a.Once {
		a.Spawn(a.endUnbooted)
		a.Spawn(a.resumeDataServices)
	}

	a.master.Recover()
	a.self.Running = a.rollouts.Running()
	if err = a.tryOwnStart(running); err == nil {
		err = a.bootUntilReady(running)
	}
	if err == nil && !a.Once {
		a.resyncLoop(running)
	}
	switch {
	case ctx.Err() != nil:
		a.readiness.Stopping()
		return nil // a requested stop is not a failure
	case running.Err() != nil:
		return ErrRestart
	}
	return err
}

// feedWatchdog tells systemd that the agent is alive, until ctx ends.
func (a *Agent) feedWatchdog(ctx context.Context) {
	if err := host.Watchdog(ctx, a.Logger, a.alive); err != nil {
		a.Logger.Warn("watchdog", "error", err)
	}
}

// boot loads the configuration, gathers facts, makes the plan and applies it. It is idempotent. chosen says that it got as far as a
// publication, which may then be the cause of an error.
func (a *Agent) boot(ctx context.Context) (n *node.Node, chosen bool, err error) {
	n, chosen, err = a.loadChosen(ctx)
	if err == nil && a.inWarmPool(ctx, n, a.self.Running) {
		if err := a.awaitService(ctx, n); err != nil {
			return nil, false, err
		}
		n, chosen, err = a.loadChosen(ctx) // hours may have passed
	}
	if err != nil {
		return nil, chosen, err
	}
	a.supervise(n, stageLoaded)
	a.bulletins.SetStore(n.Records, n.Facts.Instance.ID) // cluster.yaml may name another store
	a.bootsBack, a.bootsOnTrial = a.rollouts.Follower.FallsBack(), a.rollouts.Accepted() != n.Objects.Publication().ID

	a.applying.Lock()
	defer a.applying.Unlock()
	if n.Want, err = a.plan(ctx, n, rollout.ReserveKey); err != nil {
		return nil, true, err
	}
	if err := a.checkEarlierStarts(ctx, n); err != nil {
		return nil, true, err
	}
	a.readAhead(n.Want, n.Facts.Machine)
	if err := a.checkTrueStore(ctx, n); err != nil {
		return nil, false, err
	}
	if err := a.checkRecordsRead(n); err != nil {
		return nil, false, err
	}
	if a.needsRestart(n) { // an earlier attempt has started services
		return nil, true, ErrRestart
	}
	a.supervise(n.Copy(), stageDrafted)

	if a.bootsBack {
		a.restoreKernel(ctx, n)
	}
	if err := sysctl.Remember(ctx, a.Host, n.Want); err != nil {
		a.Logger.Warn("cannot save the kernel's settings for a way back", "error", err)
	}
	return n, true, a.sync(ctx, n, causeBoot)
}

// checkTrueStore keeps a new server off a store on which the cluster does not run.
func (a *Agent) checkTrueStore(ctx context.Context, n *node.Node) error {
	a.members.On(n).HeedReplica(ctx)
	if !holdsKeys(n.Role) || a.rollouts.Accepted() != "" || a.self.Running {
		return nil
	}
	return a.members.Reconciler(n.Inputs).CheckStore(ctx, "main")
}

// firstPause begins the backoff between boot attempts.
const firstPause = 2 * time.Second

func (a *Agent) bootUntilReady(ctx context.Context) error {
	stage, f := "", a.rollouts.Follower
	for failures := f.Switches(); ; failures++ {
		chosen, err := a.attempt(ctx, stage)
		abandon := a.launch.RecordAttempt(err)
		if err == nil || a.Once || ctx.Err() != nil || errors.Is(err, ErrRestart) {
			return err
		}
		if abandon {
			a.abandonLaunch(ctx)
		}
		ending := a.Ending.Load() || a.ShutsDown(ctx) // a failure is no evidence then, and a restart would cut the orderly end short
		counts := chosen && !ending && !reasons.IsPermanent(err)
		if counts && f.BootFailed(ctx, err) != nil {
			return ErrRestart
		}

		reason, _ := reasons.Of(err)
		stage = fmt.Sprintf("trying again after %s: %s", reason, reasons.Message(err))
		wait := sleep.Spread(sleep.Backoff(failures, firstPause, rollout.LongestPause(err)))
		a.Logger.Info("trying again", "pause", wait.Round(time.Millisecond))
		select {
		case <-ctx.Done():
			return err
		case <-a.options.Again:
		case <-time.After(wait):
		}
	}
}

// attempt boots once and records the outcome in the timeline, in the status and on the console.
func (a *Agent) attempt(ctx context.Context, stage string) (chosen bool, err error) {
	timeline := progress.NewTimeline("boot", a.Recorder.Snapshot().Boot.Started)
	ctx = progress.WithWaits(progress.WithTimeline(ctx, timeline), a.Recorder)
	a.readiness.Booting(stage)
	n, chosen, err := a.boot(ctx)
	timeline.Root.Done(err)
	a.Recorder.Fetched(timeline.Snapshot().Root.Total())
	timeline.Identify(a.Recorder.Snapshot().Identity)
	a.saveTimeline(timeline)

	switch {
	case err != nil && ctx.Err() != nil:
		return false, fmt.Errorf("the boot was interrupted: %w", err)
	case errors.Is(err, ErrRestart):
		return false, err
	case err != nil && !errors.Is(err, apply.ErrNoRestartLock): // with that error only restarts are pending, and a resync retries them
		a.readiness.Failed(err)
		return chosen, err
	}

	booted := readiness.Boot{Cluster: n.Want.Cluster, Role: n.Want.Role, Instance: n.Facts.Instance.ID, Changes: len(n.Report.Changes)}
	a.readiness.Booted(booted, timeline, a.rollouts.Queued(a.rollouts.On(n), err))
	if err == nil || a.rollouts.Accepted() == n.Objects.Publication().ID { // otherwise the node does not run it until its turn
		a.rollouts.Follower.Up()
	}
	complete := err == nil
	a.Background.Go(func() { a.afterBoot(n, timeline, complete) })
	return true, nil
}

// firstRetry is the pause after a resync that failed. It doubles with every failure, up to timeouts.resync.
const firstRetry = 15 * time.Second

// resyncLoop resyncs on a timer and on demand, until ctx ends. A failure degrades the node but never stops the agent.
func (a *Agent) resyncLoop(ctx context.Context) {
	for failures := 0; ; {
		pause := a.current().Config.Timeouts.Resync
		if failures > 0 {
			pause = sleep.Backoff(failures-1, firstRetry, pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-a.options.Again:
		case <-a.Wake:
		case <-time.After(pause - pause/10 + rand.N(pause/5)): // 10% jitter, so nodes do not resync in lockstep
		}
		if a.signals.restartAsked.Load() {
			a.restart()
			return
		}

		if a.resync(progress.WithWaits(ctx, a.Recorder)) == nil {
			failures = 0
		} else {
			failures++
		}
		a.rollouts.Resynced(ctx)
	}
}

// resync gathers facts, makes the plan and applies it. An error means that it should be retried soon.
func (a *Agent) resync(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	a.resyncs.Store(&cancel)
	if a.ShutsDown(ctx) { // systemd starts no unit any more
		return nil
	}
	if a.switching.Load() {
		return errors.New("the node changes to another publication")
	}
	a.applying.Lock()
	defer a.applying.Unlock()

	n := a.current().Copy()
	var err error
	if n.Facts, err = n.Again(ctx); err == nil {
		err = a.resolveNetworkMode(ctx, n.Inputs)
	}
	if err == nil {
		n.Want, err = a.plan(ctx, n, rollout.ReserveKey)
	}
	if err == nil {
		err = a.sync(ctx, n, causeResync)
	}
	if err == nil {
		a.superviseResynced()
		var imported []apply.Change
		imported, err = images.Reimport(ctx, a.Host, n.Want, a.Logger)
		n.Report.Changes = append(n.Report.Changes, imported...)
	}
	if ctx.Err() != nil {
		return err
	}

	if err == nil {
		a.rollouts.Complete(ctx, a.rollouts.On(n))
		a.reportDrift(n.Report)
	}
	err = a.rollouts.Queued(a.rollouts.On(n), err)
	a.readiness.Resynced(err)
	if err != nil {
		a.Logger.Error("resync", "error", err)
	}
	return err
}
