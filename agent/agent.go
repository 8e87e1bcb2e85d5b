// Package agent is the top level of the node agent. Run boots the node and then keeps it in line with its plan.
package agent

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/host"
	"rekindle/agent/images"
	"rekindle/agent/join"
	"rekindle/agent/join/signer"
	"rekindle/agent/kubelet"
	"rekindle/agent/lifecycle"
	"rekindle/agent/metrics"
	"rekindle/agent/node"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/restart"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

// Run retries the boot until it succeeds, then keeps the node in line with its plan until ctx ends.
func Run(ctx context.Context, options Options) (err error) {
	a := newAgent(options)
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
		a.servicesOnce.Do(func() {})
		a.discoveryOnce.Do(func() {})
		a.launch.Off()
	}
	defer func() { err = errors.Join(err, a.Recorder.Close()) }()
	defer a.Background.Wait()
	running, stop := context.WithCancel(ctx)
	defer stop()
	a.Spawn = func(loop func(context.Context)) { a.Background.Go(func() { loop(running) }) }
	n, err := a.bootUntilReady(ctx)
	switch {
	case ctx.Err() != nil:
		return nil // a requested stop is not a failure
	case err != nil || a.Once:
		return err
	}
	return a.resyncLoop(ctx, n)
}

// boot loads the configuration, gathers facts, makes the plan and applies it. It is idempotent.
func (a *Agent) boot(ctx context.Context) (*node.Node, error) {
	n, err := a.load(ctx)
	if err == nil && lifecycle.InWarmPool(n) {
		if err = a.launch.AwaitService(ctx, n); err == nil {
			n, err = a.load(ctx) // hours may have passed
		}
	}
	if err != nil {
		return nil, err
	}
	a.launch.Follow(n)
	n.Engine.Placed = func() {
		if err := kubelet.RemoveStaleState(ctx, a.Base, n); err != nil {
			a.Logger.Warn("cannot check the kubelet's CPU and memory manager state", "error", err)
		}
		a.startServices(n)
	}
	a.restarts.TryFromBoot(ctx, n)
	n.Engine.RestartLock, n.Seen = a.restarts.RestartLock(n), restart.Newest(n.Objects)
	return n, a.sync(ctx, n)
}

// sync makes a plan and applies it.
func (a *Agent) sync(ctx context.Context, n *node.Node) (err error) {
	start := time.Now()
	if n.Want, err = a.plan(ctx, n); err != nil {
		return err
	}
	if err = a.volumes.Mount(ctx, n); err != nil { // before anything checks for existing data
		return err
	}
	a.Network.Set(n.Want.Network, nil)
	a.discoveryOnce.Do(func() { finder.Start(a.Base, n) })
	if (&signer.Signer{Base: a.Base}).Served() {
		a.startServices(n)
	}
	n.Report, err = n.Engine.Apply(ctx, n.Want)
	if err == nil {
		err = a.confirmEtcd(ctx, n)
	}
	a.Applied.Set(n.Want, nil)
	a.reportUnits(ctx, n.Want)
	a.reportRenewals(n.Report)
	a.Recorder.Applied(digest(n.Want), time.Since(start), changed(n.Report)...)
	return err
}

// confirmEtcd confirms the etcd members. It applies the plan again if a member's configuration was only for its first start: one with
// state "new", or with the members that it joined.
func (a *Agent) confirmEtcd(ctx context.Context, n *node.Node) (err error) {
	if len(n.Want.Etcd) == 0 {
		return nil
	}
	ctx, span := progress.Step(ctx, "etcd: confirm")
	defer func() { span.Done(err) }()
	first := false
	for _, member := range n.Want.Etcd {
		ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Etcd)
		confirmed, err := n.Reconciler.Confirm(ctx, member)
		cancel()
		if err != nil {
			return err
		}
		// The member's watcher may have confirmed it already.
		first = first || confirmed || slices.ContainsFunc(n.Report.Changes, func(c apply.Change) bool { return c.Name == member.ConfigPath })
	}
	if !first {
		return nil
	}
	more, err := n.Engine.Apply(ctx, n.Want)
	n.Report.Changes = append(n.Report.Changes, more.Changes...)
	return err
}

// The backoff between boot attempts.
const (
	firstPause = 2 * time.Second
	lastPause  = time.Minute
)

func (a *Agent) bootUntilReady(ctx context.Context) (*node.Node, error) {
	stage := ""
	for failures := 0; ; failures++ {
		n, err := a.attempt(ctx, stage)
		abandon := a.launch.RecordAttempt(err)
		if err == nil || a.Once || ctx.Err() != nil {
			return n, err
		}
		if abandon {
			a.abandonLaunch(ctx)
		}
		reason, _ := reasons.Of(err)
		stage = fmt.Sprintf("trying again after %s: %s", reason, reasons.Message(err))
		wait := sleep.Spread(sleep.Backoff(failures, firstPause, lastPause))
		a.Logger.Info("trying again", "pause", wait.Round(time.Millisecond))
		select {
		case <-ctx.Done():
			return nil, err
		case <-a.hangup:
		case <-time.After(wait):
		}
	}
}

// attempt boots once and records the outcome in the timeline, in the status and on the console.
func (a *Agent) attempt(ctx context.Context, stage string) (*node.Node, error) {
	timeline := progress.NewTimeline("boot", a.Recorder.Snapshot().Boot.Started)
	ctx = progress.WithWaits(progress.WithTimeline(ctx, timeline), a.Recorder)
	a.readiness.Booting(stage)
	n, err := a.boot(ctx)
	timeline.Root.Done(err)
	a.Recorder.Fetched(timeline.Snapshot().Root.Total())
	timeline.Identify(a.Recorder.Snapshot().Identity)
	a.saveTimeline(timeline)
	if err != nil && ctx.Err() != nil {
		return nil, fmt.Errorf("the boot was interrupted: %w", err)
	}
	if err != nil && !errors.Is(err, apply.ErrNoRestartLock) { // only restarts are pending, and the next resync retries the lock
		a.readiness.Failed(err)
		if restart.FailedToStart(err) {
			a.restarts.RollBack(ctx, n, err)
		}
		return nil, err
	}
	a.readiness.Booted(n, timeline, a.reportQueued(err))
	booted := *n // the next apply changes n
	a.Background.Go(func() { a.afterBoot(&booted, timeline, err == nil) })
	return n, nil
}

// firstRetry is the pause after a resync that failed. It doubles with every failure, up to timeouts.resync.
const firstRetry = 15 * time.Second

// resyncLoop resyncs on a timer and on demand. A failure degrades the node but never stops the agent. It returns ErrRestart when the
// agent must restart, for example to pick up a new edition.
func (a *Agent) resyncLoop(ctx context.Context, n *node.Node) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	a.Background.Go(func() {
		if err := host.Watchdog(ctx, a.Logger, a.alive); err != nil {
			a.Logger.Warn("watchdog", "error", err)
		}
	})
	for failures := 0; !a.RestartAgent.Load(); {
		pause := n.Config.Timeouts.Resync
		if failures > 0 {
			pause = sleep.Backoff(failures-1, firstRetry, pause)
		}
		select {
		case <-ctx.Done():
			a.readiness.Stopping()
			return nil
		case <-a.hangup:
		case <-a.Wake:
		case <-time.After(pause - pause/10 + rand.N(pause/5)): // 10% jitter, so nodes do not resync in lockstep
		}
		if a.RestartAgent.Load() {
			continue
		}
		if a.resync(progress.WithWaits(ctx, a.Recorder), n) == nil {
			failures = 0
		} else {
			failures++
		}
		if !a.RestartAgent.Load() && a.needsReload(ctx, n) {
			return ErrRestart
		}
	}
	a.readiness.Started(n) // otherwise systemd treats the exit as a failure
	return ErrRestart
}

// resync gathers facts, makes the plan and applies it. An error means that it should be retried soon.
func (a *Agent) resync(ctx context.Context, n *node.Node) error {
	observed, err := n.Again(ctx)
	if err == nil {
		n.Facts = observed
		err = a.resolveNetworkMode(ctx, n.Inputs)
	}
	if err == nil {
		err = a.sync(ctx, n)
	}
	if err == nil {
		var imported []apply.Change
		imported, err = images.Reimport(ctx, a.Host, n.Want, a.Logger)
		n.Report.Changes = append(n.Report.Changes, imported...)
	}
	if ctx.Err() != nil {
		return err
	}
	complete := err == nil
	err = a.reportQueued(err)
	a.readiness.Resynced(err)
	if err != nil {
		a.Logger.Error("resync", "error", err)
	}
	if restart.FailedToStart(err) {
		a.restarts.RollBack(ctx, n, err)
	}
	if complete {
		a.restarts.RecordRunning(ctx, n)
		if err := a.restarts.MarkHealthy(ctx, n); err != nil {
			a.Logger.Info("cannot mark this node healthy: other nodes keep waiting for it", "error", err)
		}
		a.reportDrift(n.Report)
	}
	return err
}
