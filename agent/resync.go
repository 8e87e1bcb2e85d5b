package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/images"
	"rekindle/agent/rollout"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// firstRetry is the pause after a resync that failed. It doubles with every failure, up to timeouts.resync.
const firstRetry = 15 * time.Second

// resyncLoop resyncs on a timer and on demand, until ctx ends. A failure degrades the node but never stops the agent.
func (a *Agent) resyncLoop(ctx context.Context) {
	clockWasSet := sleep.ClockSteps(ctx, time.Now)
	for failures := 0; ; {
		pause := a.machine.Current().Config.Timeouts.Resync
		if failures > 0 {
			pause = sleep.Backoff(failures-1, firstRetry, pause)
		}
		select {
		case <-ctx.Done():
			return
		case <-a.again:
		case <-a.Wake:
		case <-clockWasSet: // certificates may have expired, or not be valid yet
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

// resync gathers facts, makes the plan and applies it. An error means that the resync should be retried soon.
func (a *Agent) resync(ctx context.Context) error {
	ctx, cancel := a.machine.Applying.Interruptible(ctx)
	defer cancel()
	if a.ShutsDown(ctx) { // systemd starts no unit any more
		return nil
	}
	if a.machine.Applying.Switching() {
		return errors.New("the node changes to another publication")
	}
	a.machine.Applying.Lock()
	defer a.machine.Applying.Unlock()

	n := a.machine.Current().Copy()
	var err error
	if n.Facts, err = n.Again(ctx); err == nil {
		err = a.loader.ResolveNetworkMode(ctx, n.Inputs)
	}
	if err == nil {
		n.Want, err = a.loader.Plan(ctx, n, rollout.ReserveKey)
	}
	if err == nil {
		err = a.machine.Applier.Reapply(ctx, n)
	}
	if err == nil {
		a.machine.UpdateServices()
		var imported []apply.Change
		imported, err = images.Reimport(ctx, a.Host, n.Want, a.Logger)
		n.Report.Changes = append(n.Report.Changes, imported...)
	}
	if ctx.Err() != nil {
		return err
	}

	if err == nil {
		a.rollouts.Complete(ctx, a.rollouts.On(n))
		a.machine.Applier.ReportDrift(n.Report)
	}
	err = a.rollouts.Queued(a.rollouts.On(n), err)
	a.readiness.Resynced(err)
	if err != nil {
		a.Logger.Error("resync", "error", err)
	}
	return err
}
