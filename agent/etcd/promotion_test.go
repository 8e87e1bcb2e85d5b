package etcd

import (
	"context"
	"testing"
	"time"

	"rekindle/agent/plan"
)

// learnerBeside returns a learner beside a cluster's only voter. Its promotion gets the same answer until the test changes that.
func (w *world) learnerBeside(answer *Promotion) *agent {
	w.lived(1, 0)
	a := w.hand()
	a.reconciler.Promotion = func(context.Context, plan.Etcd, Member) Promotion { return *answer }
	text, err := a.reconciler.Prepare(w.ctx, a.member)
	w.locked(func() {
		if err != nil {
			w.fail("%v", err)
		}
		a.n.config, a.n.wanted = text, true
		a.n.startEtcd()
	})
	return a
}

func TestOnlyALearnerThatStandsByKeepsItsPlace(t *testing.T) {
	for _, answer := range []Promotion{Unproved, StandBy} {
		simulate(t, 1, quiet, func(w *world) {
			a := w.learnerBeside(&answer)
			for range 2 * stuckAfter / time.Minute {
				if w.record.on("i-hand") != nil {
					_, _ = a.reconciler.confirm(w.ctx, a.member) // a conflict shows in the record
				}
				w.pass(time.Minute)
			}

			w.locked(func() {
				if kept := w.record.on("i-hand") != nil; kept != (answer == StandBy) || len(w.record.voters()) != 1 {
					t.Errorf("with the answer %d: got %s", answer, brief(w.record))
				}
			})
		})
	}
}

func TestALearnerLeavesWithoutAVote(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		a := w.learnerBeside(new(StandBy))
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()

		_, err := a.reconciler.Confirm(ctx, a.member)
		if err == nil {
			err = a.reconciler.Leave(ctx, a.member, func() {})
		}
		if err != nil || len(w.record.Members) != 1 || w.record.Change != nil {
			t.Errorf("got %v and %s, want only the voter", err, brief(w.record))
		}
	})
}
