package machine

import (
	"context"
	"errors"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// Rehearser decides when the agent tries its next start, and reports the outcome. Package nextboot carries the rehearsal out.
type Rehearser struct {
	*node.Base
	Rehearsal *nextboot.Rehearsal
	Rollouts  *rollout.Coordinator
}

// rehearses reports whether this agent tries its next start. An agent that exits after its boot leaves that to the next agent.
func (r *Rehearser) rehearses() bool { return !r.Once && r.Rehearsal.Load != nil }

// BeforeBoot tries the files that have changed since the last start. Its only errors are follower.ErrRestart and the end of ctx.
func (r *Rehearser) BeforeBoot(ctx context.Context) error {
	if !r.rehearses() {
		r.Rehearsal.NoteStart(ctx)
		return nil
	}
	ctx = progress.WithWaits(ctx, r.Recorder)
	defer progress.Waiting(ctx, "rehearsal", "the store to answer with the files that have changed since the last start")()

	err := r.Rehearsal.BeforeBoot(ctx, r.Rollouts.Follower.Accepted())
	if err != nil && ctx.Err() == nil && !errors.Is(err, follower.ErrRestart) {
		r.Logger.Warn("cannot try the files that have changed since the last start", "error", err)
		return nil
	}
	return err
}

// CheckEarlierStarts returns an error if the agent has failed to start with the files of the publication that it is about to boot.
func (r *Rehearser) CheckEarlierStarts(ctx context.Context, n *node.Node, boot Boot) error {
	if !boot.StoreAnswered && !boot.OnlyAgent { // the reboot has not helped, so the files were not the cause
		r.forgetReboot()
	}

	if !boot.OnTrial {
		return nil
	}

	isTrying := r.Rollouts.Follower.InTurn() && !boot.GoesBack
	if why := r.Rehearsal.Rebooted(); why != "" && isTrying { // the error ends the trial
		return reasons.Fail(reasons.ChangeFailed, "", errors.New("after a reboot, "+why))
	}
	return r.Rehearsal.Objection(ctx, n.Objects.Publication().ID)
}

// afterApply tries the next boot after an apply that has ended with applyErr.
func (r *Rehearser) afterApply(ctx context.Context, n *node.Node, why occasion, applyErr error) (err error) {
	bootsWithoutStore := why.cause == causeBoot && !why.boot.StoreAnswered
	if !r.rehearses() || bootsWithoutStore || ctx.Err() != nil {
		return nil
	}

	applied := nextboot.Applied{Publication: n.Objects.Publication().ID, Complete: applyErr == nil}
	switch why.cause {
	case causeBoot:
		applied.Expected, applied.OnTrial = true, why.boot.OnTrial
	case causeTurn:
		applied.Expected, applied.OnTrial = true, true
	case causeWayBack:
		applied.Returning = true
	case causeResync: // the content behind a reference may have changed
		untried, _ := apply.LastLoad.Changed(r.Host) // Prove reports the error
		applied.Expected = slices.ContainsFunc(n.Report.Changes, func(c apply.Change) bool {
			return !c.Drift && slices.Contains(untried, c.Name)
		})
	}

	ctx, span := progress.Step(ctx, "rehearsal")
	defer func() { span.Done(err) }()
	defer progress.Waiting(ctx, "rehearsal", "a new process to read the store")()
	return r.Rehearsal.Prove(ctx, applied)
}

// reportWayBack warns of files whose originals are lost, and of files that the node took back after a reboot.
func (r *Rehearser) reportWayBack() {
	var lost, rebooted []string
	if paths, _ := apply.LostOriginals(r.Host); len(paths) > 0 { // the apply reports the error
		lost = append(lost, "an earlier agent has written these without keeping what the image had there: "+strings.Join(paths, ", "))
	}
	if why := r.Rehearsal.Rebooted(); why != "" {
		rebooted = append(rebooted, "after a reboot, "+why)
	}

	r.Recorder.SetWarnings(reasons.OriginalLost, "", lost...)
	r.Recorder.SetWarnings(reasons.BootWentBack, "", rebooted...)
}

// forgetReboot ends the warning BootWentBack.
func (r *Rehearser) forgetReboot() {
	if err := r.Rehearsal.ForgetReboot(); err != nil {
		r.Logger.Warn("cannot end the warning of an earlier boot", "error", err)
	}
}
