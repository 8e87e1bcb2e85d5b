package simulation

import (
	"slices"
	"time"

	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
)

// The rules of evidence, as ../doc.go numbers them. Rules 2 and 3 also rest on oneTries, and rule 7 on reachesAll and notRefused.
const (
	unknownWaits    invariant = "1: an outage moves no booting node to another publication"
	takesCorrection invariant = "1: a failing trial does not keep a node from its correction"
	stableIsProved  invariant = "2: what a new node boots has worked on a node of its kind"
	fairWaves       invariant = "3: a wave takes only its share of a pool and a zone"
	safeFallback    invariant = "4: no fallback takes what is held, or cannot be undone"
	failedBootBinds invariant = "5: nobody takes again what could not be booted"
	lateRecovers    invariant = "6: a node recovers within ten minutes from a fault that shows within an hour"
	noTurnForEnding invariant = "7: a node that is ending or stopped gets no turn"
)

// history is what these invariants need to know about a node.
type history struct {
	knewOf      int // world.ledWith when the machine was launched
	failedBoots []*simPublication
	lastSound   time.Time // when it last ran a sound publication
	reportedEnd bool      // its agent has reached an API server since the scale-in began
}

func (w *world) passedAny(group string) bool {
	return slices.ContainsFunc(w.published, func(p *simPublication) bool { return w.hasPassed(p, group) })
}

func (w *world) hasPassed(p *simPublication, group string) bool {
	return w.passed[groupContent{group, p.gives[group]}]
}

func (w *world) passedInRole(p *simPublication, role string) bool {
	return slices.ContainsFunc(simGroups, func(group string) bool { return kindOf(group).Role == role && w.hasPassed(p, group) })
}

// bootsFirst returns the publication with which a new node of a group would begin.
func (w *world) bootsFirst(group string) *simPublication {
	k := kindOf(group)
	self := choice.Node{Role: k.Role, Pool: k.Pool, Arch: k.Arch, Server: isServerRole(k.Role)}
	return w.find(choice.Best(memory.Memory{}, record.View{Newest: w.manifest.Publication, Record: w.read()}, self))
}

// checkStable is called after each decision. It covers the groups that the cluster was founded with.
func (w *world) checkStable() {
	for _, group := range w.founders {
		lied := w.hadLiar && kindOf(group).Role != "master"
		if p := w.bootsFirst(group); !lied && !w.hasPassed(p, group) {
			w.violate(stableIsProved, "a new node of %s would boot %s", group, p.Short())
		}
	}
}

// checkTurns is called after each decision, and judges the turns that it has given.
func (w *world) checkTurns(was record.Record) {
	hasTurn := func(r record.Record, n *simNode) bool { return !r.Roles[n.role].Turns[n.name].Since.IsZero() }
	for _, n := range w.nodes {
		if !isWorker(n) || hasTurn(was, n) || !hasTurn(w.record, n) || w.hadLiar {
			continue
		}
		if n.stopped && time.Since(n.died) > record.ForgetAfter+time.Minute || !n.ends.IsZero() && n.reportedEnd {
			w.violate(noTurnForEnding, "%s gets one", n.name)
		}

		samePool := func(o *simNode) bool { return o.role == n.role && kindOf(o.group).Pool == kindOf(n.group).Pool }
		sameZone := func(o *simNode) bool { return o.zone == n.zone }
		for _, same := range []func(*simNode) bool{samePool, sameZone} {
			size := len(slices.DeleteFunc(slices.Clone(w.nodes), func(o *simNode) bool { return !isWorker(o) || !same(o) }))
			busy := len(w.live(func(o *simNode) bool {
				return o.role == n.role && same(o) && time.Since(w.record.Roles[o.role].Turns[o.name].Since) < decision.StuckAfter
			}))
			if (busy-1)*100 >= size*w.published[0].rollout.WavePercent {
				w.violate(fairWaves, "with %s, %d of %d nodes have a turn", n.name, busy, size)
			}
		}
	}
}

// checkBoot is called before a booting agent applies a publication.
func (n *simNode) checkBoot(p *simPublication, view record.View) {
	w, first := n.w, n.w.bootsFirst(n.group)
	fallsForward := len(n.f.Memory.Failed) > 0 && p.Serial > first.Serial && p != n.last
	ranBefore := n.accepted || len(w.live(func(o *simNode) bool { return !isWorker(o) && !isWorker(n) && o.last == p })) > 0
	if !fallsForward || ranBefore || n.self.Manual || view.Stale {
		return
	}

	upgrades := n.role == "master" && p.minor > 36 && !w.upgraded
	if held := !w.record.Paused.IsZero() || !p.rollout.Open(time.Now()); held && !w.hasPassed(p, n.group) || upgrades {
		w.violate(safeFallback, "%s boots %s", n.name, p.Short())
	}
	if _, err := n.plan(first); err == nil && n.role == "master" && w.isSound(first, n.group) && p.Serial <= n.knewOf {
		w.violate(unknownWaits, "%s leaves %s for %s", n.name, first.Short(), p.Short())
	}
}

// observeRun is called when a machine has been given a publication.
func (n *simNode) observeRun() {
	n.w.upgraded = n.w.upgraded || n.minor > 36
	if !n.accepted && n.defect() == unitFails {
		n.failedBoots = append(n.failedBoots, n.last)
	}
}

// checkRetake is called before a node tries a publication in its turn.
func (n *simNode) checkRetake(p *simPublication) {
	if failures := len(slices.DeleteFunc(slices.Clone(n.failedBoots), func(q *simPublication) bool { return q != p })); failures >= watch.Crashes {
		if n.disturbed.IsZero() {
			n.w.violate(failedBootBinds, "%s tries %s", n.name, p.Short())
		}
	}
	if found := n.w.unbootable[p]; n.role == "master" && !found.IsZero() && time.Since(found) > time.Minute {
		n.w.violate(failedBootBinds, "%s tries %s, which another master could not boot", n.name, p.Short())
	}
}

// checkEvidence is called after each tick.
func (w *world) checkEvidence() {
	for _, n := range w.live(func(n *simNode) bool { return n.accepted && n.started }) {
		tells := n.role == "master" && n.up && n.disturbed.IsZero() && time.Since(w.storeBack) > time.Minute
		if tells && len(n.failedBoots) >= watch.Crashes && n.failedBoots[0] == n.failedBoots[watch.Crashes-1] && w.unbootable[n.failedBoots[0]].IsZero() {
			w.unbootable[n.failedBoots[0]] = time.Now()
		}
		n.checkLateFault()
		n.checkCorrection()
	}
}

// checkCorrection covers a node that is down in its trial, while the store has other files for it.
func (n *simNode) checkCorrection() {
	w, p := n.w, n.w.newest()
	corrects := w.manifest == p && p.gives[n.group] != n.last.gives[n.group] && w.read().WhyRefused(p.Short(), n.role) == ""
	if !corrects || n.f.Memory.Phase() != memory.PhaseTrying || !n.following || n.works() {
		return
	}

	if min(time.Since(p.Time), time.Since(n.since), time.Since(n.disturbed), time.Since(w.storeBack)) > 2*time.Minute {
		w.violate(takesCorrection, "%s still tries %s", n.name, n.last.Short())
	}
}

// checkLateFault covers a node that ran a sound publication an hour before the fault showed, or was launched beside one that did.
func (n *simNode) checkLateFault() {
	w, c := n.w, n.last.gives[n.group]
	if n.lastSound.IsZero() {
		n.lastSound = w.soundAt[n.group]
	}
	if w.isSound(n.last, n.group) {
		n.lastSound = time.Now()
		if w.bootsFirst(n.group) == n.last {
			w.soundAt[n.group] = time.Now()
		}
	}

	shown := n.since.Add(c.delay)
	covered := c.defect == badLater && shown.Sub(n.lastSound) < time.Hour && w.era == 0 && n.lie == nil
	lost := !isWorker(n) && slices.ContainsFunc(w.nodes, func(o *simNode) bool { return time.Since(o.waitsTill) < record.ForgetAfter })
	undisturbed := min(time.Since(shown), time.Since(n.disturbed), time.Since(w.storeBack), time.Since(w.apiBack), time.Since(n.clumsyTill))
	if covered && !lost && undisturbed > 10*time.Minute {
		w.violate(lateRecovers, "%s is broken with %s", n.name, n.last.Short())
	}
}
