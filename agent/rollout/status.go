package rollout

import (
	"cmp"
	"errors"
	"maps"
	"reflect"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// shown is a node's part in the roll-out, as its status has it.
type shown struct {
	status.Rollout
	warnings map[reasons.Reason][]string
}

// tell shows the node's part in the roll-out: after each step, and before the restarts of a turn, which can take minutes.
func (f *Follower) tell() {
	if f.show != nil {
		f.show(f.describe())
	}
}

// describe returns the node's part in the roll-out. The caller holds f.mu.
func (f *Follower) describe() shown {
	m, w, newest := &f.Memory, &f.wish, f.view.Newest
	runs := m.accepted()
	if f.boot.judged {
		runs = f.boot.with
	}
	s := shown{Rollout: status.Rollout{Publication: runs.Short(), Serial: runs.Serial, Phase: string(m.phase()), Waits: w.why},
		warnings: map[reasons.Reason][]string{}}
	if newest.ID != runs.ID && !newest.Before(runs) {
		s.Newest = newest.Short()
	}

	for _, refusal := range f.view.Record.Refusals(newest.Short()) {
		s.warnings[reasons.ChangeFailed] = append(s.warnings[reasons.ChangeFailed], refusal.Why)
	}
	if m.refuses(newest.ID) {
		s.warnings[reasons.ChangeFailed], s.Waits = []string{m.refusal(newest.ID)}, ""
	}
	switch {
	case f.boot.judged && f.boot.waits != "":
		s.Waits = f.boot.waits
	case w.held == HoldUnusable && !m.refuses(newest.ID):
		s.warnings[reasons.ChangeUnusable], s.Waits = []string{w.why}, ""
	case f.InTurn():
		s.Waits = explain(m.Trial.counting(f.failures))
	case w.request != nil && !f.answer.Granted:
		s.Waits = cmp.Or(f.answer.Waits, unanswered)
		s.warnings[reasons.TurnAwaited] = []string{"publication " + newest.String() + ": " + s.Waits}
	case s.Newest != "" && !f.view.Record.Paused.IsZero():
		s.Waits = pausedText
	case m.Doubt != nil && m.Doubt.Proved != "" && s.Waits == "":
		s.Waits = f.explainDoubt()
	}
	if waiting := f.restart.Load(); waiting != nil && !waiting.answer.Load().Granted {
		why := cmp.Or(waiting.answer.Load().Waits, unanswered)
		s.warnings[reasons.TurnAwaited] = append(s.warnings[reasons.TurnAwaited], "restart of "+waiting.request.What+": "+why)
	}
	return s
}

// show updates the status, if anything has changed. It writes the file at once, so that the status is never behind a turn's changes.
func (r *Coordinator) show(now shown) {
	if last := r.keeper.decided.Load(); last != nil {
		for _, name := range slices.Sorted(maps.Keys(last.record.Roles)) {
			role := last.record.Roles[name]
			now.Roles = append(now.Roles, status.RolloutRole{Role: name, State: string(role.State), Since: role.Since, Done: role.Done, Waiting: role.Waiting})
		}
	}
	if queued := r.queued.Load(); queued != nil && !r.Follower.InTurn() {
		now.warnings[reasons.TurnAwaited] = append(now.warnings[reasons.TurnAwaited], *queued)
	}
	if reflect.DeepEqual(now, r.shown) {
		return
	}

	r.shown = now
	r.Recorder.SetRollout(now.Rollout)
	for _, reason := range []reasons.Reason{reasons.ChangeFailed, reasons.ChangeUnusable, reasons.TurnAwaited} {
		r.Recorder.SetWarnings(reason, "", now.warnings[reason]...)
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
