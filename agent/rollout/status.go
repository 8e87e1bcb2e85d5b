package rollout

import (
	"errors"
	"maps"
	"reflect"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// show updates the status, if anything has changed. It writes the file at once, so that the status is never behind a turn's changes.
func (r *Coordinator) show(now follower.Status) {
	last, _ := r.decider.Last()
	for _, name := range slices.Sorted(maps.Keys(last.Roles)) {
		role := last.Roles[name]
		now.Roles = append(now.Roles,
			status.RolloutRole{Role: name, State: string(role.State), Since: role.Since, Done: role.Done, Waiting: role.Waiting})
	}

	if queued := r.queued.Load(); queued != nil && !r.Follower.InTurn() {
		now.Warnings[reasons.TurnAwaited] = append(now.Warnings[reasons.TurnAwaited], *queued)
	}
	if reflect.DeepEqual(now, r.shown) {
		return
	}

	r.shown = now
	r.Recorder.SetRollout(now.Rollout)
	for _, reason := range []reasons.Reason{reasons.ChangeFailed, reasons.ChangeUnusable, reasons.TurnAwaited} {
		r.Recorder.SetWarnings(reason, "", now.Warnings[reason]...)
	}
	_ = r.Recorder.Sync() // the recorder writes again, and logs a failure
}

// Queued takes an apply's error. Waiting for a turn is not a failure, so it becomes a warning. Other errors are returned.
func (r *Coordinator) Queued(n Local, err error) error {
	defer r.nudge()
	r.queued.Store(nil)
	if !errors.Is(err, apply.ErrQueued) {
		return err
	}
	if n.isServer() { // a worker's Follower knows more
		r.queued.Store(new(reasons.Message(err)))
	}
	return nil
}
