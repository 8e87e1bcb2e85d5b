package follower

import (
	"context"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/watch"
)

// compareTimeout limits the comparison of a later publication with a failing trial. Only a publication that changes the node has
// assets to fetch. A longer time delays the way back. A shorter time ends more trials for a publication that changes nothing.
const compareTimeout = 15 * time.Second

// isCorrected reports whether a trial has failed for longer than a restart takes, and a later publication may be its correction.
// The node reads the store by itself, because the trial may have stopped all that would tell it.
func (f *Follower) isCorrected(ctx context.Context, t *memory.Trial, failures []readiness.Failure) bool {
	lasts := len(failures) > 0 && time.Since(f.health.FailingSince) >= watch.BlameAfter
	if !lasts || time.Since(f.lastSearched) < lookAgain {
		return false
	}
	defer func() { f.lastSearched = time.Now() }() // a store that hangs must leave time for the probes

	f.Notify(false)
	f.look(ctx)
	newest := f.view.Newest
	later := newest.ID != "" && newest.ID != t.ID && !newest.Before(t.Publication)
	refused := f.Memory.Refuses(newest.ID) || f.view.Record.WhyRefused(newest.Short(), f.self.Role) != ""
	if f.owed != 0 || !later || refused {
		return false
	}

	comparing, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	change, err := f.Machine.Prepare(comparing, newest.ID)
	same := err == nil && change.What == ""
	return !same && ctx.Err() == nil
}

// endForCorrection ends a trial without a refusal. The node goes back first, so the correction's trial begins with working
// components, and exempts no component that this trial has broken.
func (f *Follower) endForCorrection(ctx context.Context, t *memory.Trial, failures []readiness.Failure) error {
	f.Logger.Info("this node ends its trial for a later publication", "publication", f.view.Newest.String())
	t.Second = false // an attempt that is cut short refuses nothing
	return f.fail(ctx, watch.Explain(failures), false)
}
