package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// ErrNoRestartLock means that disruptive changes were postponed because the node did not get the restart lock. The rest of the plan
// was applied.
var ErrNoRestartLock = errors.New("no turn to restart")

// ErrQueued is a RestartLock's answer to a node that is still waiting for its turn. The node keeps running unchanged; this is not a failure.
var ErrQueued = errors.New("not yet")

// acquireRestartLock takes the lock once for all disruptive changes, if there are any. Without the lock they are postponed to the next
// apply, while certificates and everything else go ahead.
func (a *pass) acquireRestartLock(ctx context.Context, w *changeSet) error {
	if a.dry || a.RestartLock == nil {
		return nil
	}
	files, units, err := a.disruptive(ctx, w)
	what := slices.Concat(units, files)
	if err != nil || len(what) == 0 {
		return err
	}
	a.touched = true // a master steps aside
	err = a.step(ctx, "turn", func(ctx context.Context) (err error) {
		ctx, done := withWait(ctx, a.limit.Turn, "turn", "this node's turn to restart "+strings.Join(what, ", "))
		defer done()
		a.unlock, err = a.RestartLock.Take(ctx, what)
		return err
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	a.unlock = nil
	a.postpone(w, files, units)
	a.lockErr = fmt.Errorf("%w %s: %w", ErrNoRestartLock, strings.Join(what, ", "), err)
	if reason, _ := reasons.Of(err); reason == reasons.ApplyFailed {
		a.lockErr = reasons.Fail(reason, "nothing was restarted; the agent tries again at its next resync", a.lockErr)
	}
	return nil
}

// disruptive returns the exclusive files that would change under a running unit, and the running exclusive units that would restart.
func (a *pass) disruptive(ctx context.Context, w *changeSet) (files, units []string, err error) {
	for _, u := range a.plan.Units {
		if !u.Exclusive || u.State != plan.Started {
			continue
		}
		if again, err := a.willRestart(ctx, u); err != nil {
			return nil, nil, err
		} else if again {
			units = append(units, u.Name)
		}
	}
	for _, f := range a.plan.Files {
		if f.Exclusive == "" || w.changes[f.Path].Action != "update" {
			continue
		}
		st, err := a.state(ctx, f.Exclusive)
		if err != nil {
			return nil, nil, err
		}
		if running(st) || st.Active == "activating" {
			files = append(files, f.Path)
		}
	}
	return files, units, nil
}

// willRestart predicts, before anything is written, whether a unit will be restarted.
func (a *pass) willRestart(ctx context.Context, u plan.Unit) (bool, error) {
	digest, definition, err := a.digests(ctx, u)
	if err != nil {
		return false, err
	}
	was := a.rec.Units[u.Name]
	if a.inputsChanged(u) {
		was.Digest = "" // as invalidateUnits will do
	}
	st, err := a.state(ctx, u.Name)
	if err != nil || was.Digest == digest || st.Load != "loaded" {
		return false, err
	}
	verb, _ := verbFor(u, st, was, ownedUnit{Digest: digest, Definition: definition})
	return verb == "restart", nil
}

// releaseRestartLock releases the lock with the apply's outcome, and adds any error from the release to that outcome.
func (a *pass) releaseRestartLock(ctx context.Context, failed *Error) *Error {
	if a.unlock == nil {
		return failed
	}
	var outcome error
	if failed != nil { // a nil *Error is not a nil error
		outcome = failed
	}
	ctx, span := progress.Step(ctx, "turn: end")
	ctx, done := withWait(ctx, a.limit.Turn+a.limit.Unit+time.Minute, "turn: end", "this node to be healthy again")
	defer done()
	err := a.unlock(ctx, outcome)
	span.Done(err)
	switch {
	case err == nil || failed != nil && errors.Is(err, failed):
		return failed
	case failed != nil:
		failed.Report, failed.Err = a.report, errorList{failed.Err, err}
		return failed
	}
	return &Error{Step: "turn", Report: a.report, Err: withReason(reasons.ApplyFailed, err)}
}
