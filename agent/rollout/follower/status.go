package follower

import (
	"cmp"

	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

const unanswered = "the masters have not answered"

// Status is a node's part in the roll-out, for status.json.
type Status struct {
	status.Rollout
	Warnings map[reasons.Reason][]string
}

// showStatus passes the status on. It is called after each step, and before the restarts of a turn, which can take minutes.
func (f *Follower) showStatus() {
	if f.Show != nil {
		f.Show(f.describe())
	}
}

// describe returns the node's part in the roll-out. The caller holds f.mu.
func (f *Follower) describe() Status {
	m, next, newest := &f.Memory, &f.next, f.view.Newest
	runs := m.Accepted()
	if f.boot.underway {
		runs = f.boot.with
	}
	s := Status{Rollout: status.Rollout{Publication: runs.Short(), Serial: runs.Serial, Phase: string(m.Phase()), Waits: next.why},
		Warnings: map[reasons.Reason][]string{}}
	if newest.ID != runs.ID && !newest.Before(runs) {
		s.Newest = newest.Short()
	}

	for _, refusal := range f.view.Record.Refusals(newest.Short()) {
		s.Warnings[reasons.ChangeFailed] = append(s.Warnings[reasons.ChangeFailed], refusal.Why)
	}
	if m.Refuses(newest.ID) {
		s.Warnings[reasons.ChangeFailed], s.Waits = []string{m.WhyRefused(newest.ID)}, ""
	}
	switch {
	case f.boot.underway && f.boot.waits != "":
		s.Waits = f.boot.waits
	case next.held == record.HoldUnusable && !m.Refuses(newest.ID):
		s.Warnings[reasons.ChangeUnusable], s.Waits = []string{next.why}, ""
	case f.InTurn():
		s.Waits = watch.Explain(counting(m.Trial, f.failures))
	case next.request != nil && !f.answer.Granted:
		s.Waits = cmp.Or(f.answer.Waits, unanswered)
		s.Warnings[reasons.TurnAwaited] = []string{"publication " + newest.String() + ": " + s.Waits}
	case s.Newest != "" && !f.view.Record.Paused.IsZero():
		s.Waits = record.PausedText
	case m.Proof != nil && m.Proof.Proved != "" && s.Waits == "":
		s.Waits = f.explainProof()
	}
	if waiting := f.restart.Load(); waiting != nil && !waiting.answer.Load().Granted {
		why := cmp.Or(waiting.answer.Load().Waits, unanswered)
		s.Warnings[reasons.TurnAwaited] = append(s.Warnings[reasons.TurnAwaited], "restart of "+waiting.request.What+": "+why)
	}
	return s
}
