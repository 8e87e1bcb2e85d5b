package etcd

import (
	"testing"
	"time"
)

// etcd may add a learner after its join was abandoned. That orphan must not block other joins forever.
func TestReapRemovesALearnerOfNobody(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, time.Minute)
		w.locked(func() {
			w.ids++
			w.truth().members[w.ids] = &seat{id: w.ids, peerURL: "https://i-dead.etcd.test:2380", learner: true}
			w.want = 4
		})
		if !w.until(25*time.Minute, func() bool { return w.healed() == "" }) && !w.failed {
			t.Errorf("the fourth master did not become a member: %s", w.state())
		}
	})
}

// reaped runs Reap once on the leader's node and returns its summary.
func reaped(t *testing.T, w *world) string {
	t.Helper()
	var leader *agent
	w.locked(func() { leader = w.leaderOf(w.truth()).agent })
	cluster := &contact{agent: leader}
	for _, m := range w.record.Members {
		cluster.endpoints = append(cluster.endpoints, endpointOf(m))
	}
	did, err := leader.reconciler.Reap(w.ctx, leader.member, cluster)
	if err != nil {
		w.locked(func() { w.fail("%v", err) })
	}
	return did
}

// Reap updates the record after a member is manually removed, promoted or added in etcd.
func TestReapAmends(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, 0)
		if did := reaped(t, w); did != "" {
			t.Errorf("there was nothing to do: %s", did)
		}
		w.locked(func() { w.lenient = true }) // manual changes violate the invariants
		w.edit(func(r *Lineage) {
			r.Members[0].Learner = true
			r.Members = append(r.Members, Member{Name: "i-x", Instance: "i-x", PeerURL: "https://i-x.etcd.test:2380", Learner: true})
		})
		if did := reaped(t, w); did == "" || len(w.record.Members) != 3 || w.record.Members[0].Learner {
			t.Errorf("%q: %s", did, brief(w.record))
		}
		w.locked(func() {
			w.ids++
			w.truth().members[w.ids] = &seat{id: w.ids, name: "by-hand", peerURL: "https://by-hand:2380", learner: true}
		})
		if did := reaped(t, w); did == "" || w.record.Named("by-hand") == nil || !w.record.Named("by-hand").Learner {
			t.Errorf("%q: %s", did, brief(w.record))
		}
		if did := reaped(t, w); did != "" {
			t.Errorf("a learner that was added by hand, and has started, is left alone: %s", did)
		}
	})
}

// Reap removes a dead voter only after ten minutes, because its replacement normally does that.
func TestReapTheOverdue(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, 0)
		w.end(w.masters()[:1])
		began := time.Now()
		gone := func() bool {
			return w.record.Change == nil && len(w.record.Members) == 2 && len(w.truth().members) == 2
		}
		if w.until(replacedWithin-time.Minute, gone) {
			t.Errorf("removed after %s", time.Since(began))
		}
		if !w.until(7*time.Minute, gone) {
			t.Errorf("still a member: %s", w.state())
		}
	})
}

// Replacements can join before the old voters are gone, as in an instance refresh. Reap removes dead voters at once if the cluster then
// tolerates more failures: three live voters of four or five tolerate none, but three of three tolerate one.
func TestReapTheReplaced(t *testing.T) {
	for _, c := range []struct{ voters, dead, want int }{{4, 1, 3}, {5, 2, 3}, {5, 1, 5}, {6, 2, 5}, {7, 2, 5}} {
		simulate(t, 1, quiet, func(w *world) {
			w.lived(c.voters, 0)
			w.end(w.masters()[:c.dead])
			w.until(time.Duration(2*c.dead)*reapEvery, func() bool { return false })
			w.locked(func() {
				if w.record.Change != nil || len(w.record.Members) != c.want || len(w.truth().members) != c.want {
					t.Errorf("%+v: %s", c, brief(w.record))
				}
			})
		})
	}
}

// The leader cleans up a dead instance's membership change if no joining node does.
func TestReapTakesOver(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(3, 0)
		w.edit(func(r *Lineage) {
			r.Members = append(r.Members, Member{Name: "i-x", Instance: "i-x", PeerURL: "https://i-x.etcd.test:2380", Learner: true})
			r.Change = &Change{Kind: Add, Member: "i-x", Instance: "i-x"}
		})
		// EC2 never finds i-x, so it counts as gone after six minutes.
		if !w.until(10*time.Minute, func() bool { return w.record.Change == nil && len(w.record.Members) == 3 }) {
			t.Errorf("%s", brief(w.record))
		}
	})
}
