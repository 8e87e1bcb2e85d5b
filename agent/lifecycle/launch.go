package lifecycle

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	// readyEvery is how often the agent checks whether the node is ready.
	readyEvery = time.Second
	// failureLimit is how long boots may fail before heartbeats stop. An instance whose launch settings cannot work is then abandoned. Less
	// terminates instances over transient errors and leaves no time to inspect them.
	failureLimit = 10 * time.Minute
)

// launchedPath exists once the agent is done with the launch hook, so that its restarts do not wait for the hook to open.
const launchedPath = "/run/rekindle/launched"

// Launch reports this instance's boot progress to its Auto Scaling group.
type Launch struct {
	*node.Base
	// HoldBack keeps the node from joining or restoring etcd. Only InWarmPool needs it.
	HoldBack func()
	// Failures returns the probes of a trial that do not pass, and Degrade sets or clears the node's cause. Only a soak needs them.
	Failures func(context.Context) []probe.Failure
	Degrade  func(error)

	own            ownGroup
	poolsUntil     time.Time                 // when AwaitPools stops waiting
	failing        atomic.Pointer[time.Time] // start of the current run of failed boots; nil if the last one succeeded
	permanentSince time.Time                 // start of the current run of permanent failures; zero if there is none
	abandonAfter   time.Duration             // how long that run may last before the launch is abandoned
	awaitedState   bool                      // a boot attempt has waited for the target lifecycle state
}

// Run completes the named launch hook once the node is ready and has passed its soak. Until then the instance is pending, and an
// instance refresh does not continue. Heartbeats stop if the node becomes degraded or fails for too long, so the hook times out and the
// group replaces the instance.
func (l *Launch) Run(ctx context.Context, cloud node.Cloud, name string, isServer bool) {
	hook := hookOf(l.Base, cloud, name)
	if hook == nil {
		return
	}

	ctx = progress.WithWaits(ctx, l.Recorder)
	var beating sync.WaitGroup
	defer beating.Wait()
	heartbeats, stop := context.WithCancel(ctx)
	defer stop()
	beating.Go(func() { hook.sendHeartbeats(heartbeats, l.mayBecomeReady) })
	for now := l.Recorder.Snapshot(); now.State != status.StateReady || now.LearnerCluster() != ""; now = l.Recorder.Snapshot() {
		if sleep.About(ctx, readyEvery) != nil {
			return
		}
	}
	if _, err := l.Host.Read(launchedPath); err != nil {
		hook.opensWithin = launchOpensWithin
		l.awaitSoak(ctx, l.soakOf(cloud, isServer))
	}
	if sleep.About(ctx, rand.N(hook.stagger()+1)) != nil {
		return
	}
	stop()
	hook.complete(ctx, resultContinue)
	if ctx.Err() != nil {
		return
	}
	if err := node.WriteDurably(ctx, l.Host, launchedPath, nil, 0o644); err != nil {
		l.Logger.Info("cannot note that the launch is complete", "error", err)
	}
}

// mayBecomeReady reports whether the node is ready or may still become so.
func (l *Launch) mayBecomeReady() bool {
	if since := l.failing.Load(); since != nil {
		return time.Since(*since) < failureLimit
	}
	state := l.Recorder.Snapshot().State
	return state == status.StateBooting || state == status.StateReady
}

// RecordAttempt records the outcome of a boot attempt and reports whether to call Abandon.
func (l *Launch) RecordAttempt(err error) (abandon bool) {
	now := time.Now()
	if err == nil {
		l.failing.Store(nil)
	} else {
		l.failing.CompareAndSwap(nil, &now)
	}
	if !reasons.IsPermanent(err) {
		l.permanentSince = time.Time{}
		return false
	}
	if l.permanentSince.IsZero() {
		l.permanentSince, l.abandonAfter = now, failureLimit
	}
	if now.Sub(l.permanentSince) < l.abandonAfter {
		return false
	}
	l.abandonAfter *= 2 // back off: abandoning has no effect if the hook has timed out or the instance is in service
	return true
}

// Member identifies an instance to Auto Scaling.
type Member struct {
	Clients  *aws.Clients
	Instance string
	Group    string // "" if the tags do not name it
	Hooks    config.Lifecycle
}

func (m Member) hook(name string, logger *slog.Logger) *hook {
	return &hook{client: m.Clients.AutoScaling(), name: name, group: m.Group, id: m.Instance, logger: logger}
}

// Abandon has the group replace a launching instance. An instance that is in service has no pending hook and is unaffected.
func Abandon(ctx context.Context, m Member, logger *slog.Logger) {
	m.hook(m.Hooks.LaunchHook, logger).complete(ctx, resultAbandon)
}
