package nextboot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/status/reasons"
)

// Applied describes an apply that has just ended.
type Applied struct {
	Publication string // its ID
	// Expected says that the store has answered just before. Otherwise a failed rehearsal means nothing, and a later call repeats it.
	Expected bool
	// OnTrial says that the node has yet to accept the publication. Prove then rehearses even if no added file has changed, and
	// may blame the publication.
	OnTrial bool
	// Returning says that the node goes back in its turn.
	Returning bool
	// Complete says that the whole plan is applied.
	Complete bool
}

// mayRestart reports whether the agent may restart to try its files. The content behind a reference reaches all nodes without a
// turn, so such a change waits for each agent's next start.
func (a Applied) mayRestart() bool { return a.Complete && (a.OnTrial || a.Returning) }

// Prove returns an error if the agent's next start would fail. It has then taken the added files back. Prove may restart the
// agent, which ends ctx.
func (r *Rehearsal) Prove(ctx context.Context, a Applied) error {
	changed, err := apply.LastLoad.Changed(r.Host)
	switch {
	case err != nil, len(changed) == 0 && !(a.OnTrial && a.Complete):
		return err
	case len(changed) == 0:
		return unreachable(r.Load(ctx, StoreOnly, a.Publication))
	}

	behind, err := r.Service.isBehind(ctx)
	if err != nil {
		return fmt.Errorf("the agent's unit: %w", err)
	}
	restarts := a.mayRestart() && (behind || r.Service.names(changed))

	// A child has this process's variables, which may not fit the new files.
	onlyRestartTells := behind && restarts && a.Expected
	if !onlyRestartTells {
		err = r.Load(ctx, Whole, a.Publication)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil && a.Expected:
		return r.takeBack(ctx, a, err)
	case err != nil:
		r.Logger.Warn("cannot rehearse the next boot yet", "error", err)
		return nil
	case restarts:
		return r.restart(ctx, a.Publication)
	case behind, !a.Complete && r.Service.names(changed):
		return nil
	}
	return r.pass(ctx, a.Publication)
}

func unreachable(err error) error {
	if err == nil {
		return nil
	}
	return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("a new agent cannot read the store: %w", err))
}

// pass notes that a new process works with the files as they are.
func (r *Rehearsal) pass(ctx context.Context, id string) error {
	if r.about(id).Failures > 0 {
		r.write(ctx, record{})
	}
	return apply.LastLoad.Advance(ctx, r.Host)
}

// takeBack restores the files that have last loaded, and counts a failure if the agent loads with them.
func (r *Rehearsal) takeBack(ctx context.Context, a Applied, cause error) error {
	paths := r.goBack(ctx, apply.LastLoad, cause)
	if len(paths) == 0 || r.Load(ctx, Whole, a.Publication) != nil {
		return unreachable(cause)
	}
	if !a.OnTrial {
		return reasons.Fail(reasons.ApplyFailed, "correct the content behind their `from`", errors.New(explain(paths, cause)))
	}

	found := r.about(a.Publication)
	found.Failures++
	r.write(ctx, found)
	return found.failure(explain(paths, cause))
}

// restart tries the files by restarting the agent. The next process completes the attempt in BeforeBoot.
func (r *Rehearsal) restart(ctx context.Context, id string) error {
	r.Logger.Info("the agent restarts, because the files of its own start have changed")
	r.write(ctx, record{Publication: id, Failures: r.about(id).Failures, Restarting: true})

	err := r.Service.restartWatched(ctx)
	if err == nil || ctx.Err() != nil {
		return errors.New("the agent restarts")
	}

	err = fmt.Errorf("systemd does not restart it: %w", err)
	paths := r.goBack(ctx, apply.LastLoad, err)
	refused := record{Publication: id, Failures: convictAfter}
	r.write(ctx, refused)
	return errors.Join(refused.failure(explain(paths, err)), r.Service.Manager.Reload(ctx))
}

// objectFor is how long a boot leaves a publication alone after repeated failures. Its files may be mended behind a reference, but each
// further attempt can leave the node without an agent for restartWithin.
const objectFor = 30 * time.Minute

// Objection returns an error if the agent has failed to restart with the files of the publication that it is about to boot. After
// the first failure it objects once. After the second failure it objects for the time objectFor.
func (r *Rehearsal) Objection(ctx context.Context, id string) error {
	found := r.about(id)
	if found.Why == "" || time.Since(found.Failed) > objectFor {
		return nil
	}

	if found.Failures < convictAfter {
		r.write(ctx, record{Publication: id, Failures: found.Failures})
	}
	return found.failure(found.Why)
}
