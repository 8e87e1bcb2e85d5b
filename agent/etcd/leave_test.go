package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// scaleIn has the nodes leave together, as lifecycle.Watcher does, and returns their results.
func (w *world) scaleIn(nodes []*node, limit time.Duration) []error {
	results := make([]error, len(nodes))
	done := make(chan struct{}, len(nodes))
	for i, n := range nodes {
		var a *agent
		w.locked(func() { a = n.agent })
		w.wg.Go(func() {
			defer func() { done <- struct{}{} }()
			w.pass(time.Duration(i+1) * 313 * time.Microsecond) // for a deterministic order
			ctx, cancel := context.WithTimeout(a.ctx, limit)
			defer cancel()
			results[i] = a.reconciler.Leave(ctx, a.member, func() {})
		})
	}
	for range nodes {
		<-done
	}
	return results
}

// The rest keeps its quorum and its generation, even though the instances that left are only stopped, as in a warm pool.
func TestLeave(t *testing.T) {
	for _, c := range []struct{ from, to int }{{5, 1}, {5, 3}, {4, 3}, {3, 1}, {2, 1}} {
		t.Run(fmt.Sprint(c.from, " to ", c.to), func(t *testing.T) {
			simulate(t, 1, quiet, func(w *world) {
				w.served(c.from)
				leaving := w.masters()[c.to:]
				if err := errors.Join(w.scaleIn(leaving, 2*time.Minute)...); err != nil {
					t.Errorf("%v\n%s", err, w.state())
				}

				w.pass(15 * time.Minute) // none joins again
				w.locked(func() {
					for _, n := range leaving {
						n.halt("it is stopped")
					}
				})
				w.pass(time.Minute)
				w.locked(func() {
					if len(w.record.Members) != c.to || w.record.Generation != 1 || w.leaderOf(w.truth()) == nil {
						t.Errorf("want %d members of generation 1, with a leader:\n%s", c.to, w.state())
					}
				})
			})
		})
	}
}

// A member steps down once its removal is recorded. Before that, another one that leaves could hand the leadership back to it.
func TestLeaveStepsDownInItsTurn(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.served(3)
		var a *agent
		w.locked(func() { a = w.masters()[0].agent })

		inTurn := false
		err := a.reconciler.Leave(a.ctx, a.member, func() {
			w.locked(func() { inTurn = w.record.Change.removes(w.record.on(a.reconciler.Instance).Name) })
		})
		if err != nil || !inTurn {
			t.Errorf("got %v; it stepped down in its turn: %t, want true", err, inTurn)
		}
	})
}

func TestTheLastMemberStays(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.served(3)
		stayed := 0
		for _, err := range w.scaleIn(w.masters(), 2*time.Minute) {
			if errors.Is(err, ErrLastMember) {
				stayed++
			} else if err != nil {
				t.Error(err)
			}
		}

		w.pass(time.Minute) // the leader may have left
		w.locked(func() {
			if stayed != 1 || len(w.record.Members) != 1 || w.leaderOf(w.truth()) == nil {
				t.Errorf("%d members stayed, want 1:\n%s", stayed, w.state())
			}
		})
	})
}

func TestAMemberThatLeftComesBack(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.served(3)
		back := w.masters()[2:]
		if err := w.scaleIn(back, 2*time.Minute)[0]; err != nil {
			t.Error(err)
		}

		w.pass(5 * time.Minute)
		w.locked(func() { back[0].agent.reconciler.memory().Stay() })
		if !w.until(15*time.Minute, func() bool { return len(w.record.Members) == 3 && w.healed() == "" }) {
			t.Errorf("it has not joined again:\n%s", w.state())
		}
	})
}

// Instances end at any moment of their leaving, while requests fail and a master that was to stay may die too. The simulation checks its
// invariants throughout, and the cluster must become whole.
func TestLeaveInAStorm(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, seed uint64) {
		simulate(t, seed, quiet, func(w *world) {
			from := 2 + int(seed%4)
			w.served(from)
			var all []*node
			var limit time.Duration
			w.locked(func() {
				all, limit, w.faults = w.masters(), w.between(time.Millisecond, 30*time.Second), storm(seed)
				if seed%3 == 0 {
					w.later(w.between(0, limit), func() { all[0].terminate(false) })
				}
			})

			w.scaleIn(all[1:], limit)
			w.end(all[1:])
			w.locked(func() { w.faults, w.want = quiet, 1 })
			if !w.until(time.Hour, func() bool { return w.healed() == "" }) && !w.failed {
				w.locked(func() { w.fail("not whole again: %s", w.healed()) })
			}
		})
	})
}

// A voter that is left alone acknowledges writes, which only its own agent could store.
func TestNoVoterIsLeftAloneWithoutItsAgent(t *testing.T) {
	gossip := func(leaving []*node, alive bool) {
		for _, n := range leaving {
			n.agent.reconciler.memory().SetLivenessCheck(func(string) (bool, bool) { return alive, true })
		}
	}
	for name, hear := range map[string]func(last *node, leaving []*node, heard bool){
		"in gossip": func(last *node, leaving []*node, heard bool) { last.mute = true; gossip(leaving, heard) },
		"backups are turned off": func(last *node, leaving []*node, off bool) {
			last.mute = true
			for _, n := range leaving {
				n.agent.reconciler.NoBackups = off
			}
		},
		"without gossip": func(last *node, _ []*node, heard bool) { last.mute = !heard },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, quiet, func(w *world) {
				w.served(3)
				last, leaving := w.masters()[0], w.masters()[1:]

				w.locked(func() { hear(last, leaving, false) })
				results := w.scaleIn(leaving, 2*time.Minute)
				if (results[0] == nil) == (results[1] == nil) || !errors.Is(errors.Join(results...), ErrUnattended) {
					t.Errorf("got %v, want one to leave and one to stay:\n%s", results, w.state())
				}

				w.locked(func() { hear(last, leaving, true) })
				if err := errors.Join(w.scaleIn(leaving, 2*time.Minute)...); err != nil {
					t.Errorf("once the agent is back: %v\n%s", err, w.state())
				}
			})
		})
	}
}
