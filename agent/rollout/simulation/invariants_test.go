package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
)

// invariant is a promise that holds in every story.
type invariant string

const (
	oneTries      invariant = "at most one node of a kind runs an untried publication"
	oneIsHarmed   invariant = "a publication that fails at once harms at most one node at a time"
	recovers      invariant = "a harmed node recovers by itself"
	becomesReady  invariant = "a new node becomes ready"
	versionOrder  invariant = "versions keep their order"
	notRefused    invariant = "a sound publication is not refused"
	reachesAll    invariant = "a sound publication reaches every node, and is then stable"
	ownRoleOnly   invariant = "a worker's refusal stops no other role"
	neverOlder    invariant = "nobody goes to an older publication by accident"
	acceptsItsOwn invariant = "a node accepts only the publication that it runs"
	obeysOperator invariant = "no trial begins during a pause or outside the window"
	staysSmall    invariant = "the record stays small"
	noError       invariant = "the simulation itself works"
)

type violation struct {
	invariant invariant
	detail    string
}

func (w *world) violate(broken invariant, format string, args ...any) {
	if w.broken == nil {
		w.note("violation", format, args...)
		w.broken = &violation{broken, fmt.Sprintf(format, args...)}
	}
}

func (w *world) must(err error) {
	if err != nil {
		w.violate(noError, "%v", err)
	}
}

// observations is what the invariants need to know about a node.
type observations struct {
	exempt     bool // it may run what it runs although nobody has tried that
	mayGoBack  bool
	unattended bool // it is cut off, and goes ahead because a master has yet to report
	accepted   bool // it has come up once
	phase      memory.Phase
	disturbed  time.Time // when an event last hit it
}

// observeBoot is called before a booting agent applies a publication.
func (n *simNode) observeBoot(p *simPublication, view record.View) {
	m := n.f.Memory
	n.mayGoBack = len(m.Failed) > 0 || m.Phase() == memory.PhaseReturning || n.clumsy() || !n.accepted
	n.checkBoot(p, view)
	if len(m.Failed) > 0 {
		n.w.occurred["boot falls back"]++
	}
	if n.last == nil || p.gives[n.group] != n.last.gives[n.group] {
		blind := view.Stale && m.Kept.ID == ""
		newKind := !n.w.passedAny(n.group)
		n.exempt = len(m.Failed) > 0 || m.Phase() == memory.PhaseReturning || n.self.Manual || blind || newKind
	}
}

// observeApply is called before a running agent applies a publication.
func (n *simNode) observeApply(p *simPublication, back bool) {
	w := n.w
	n.mayGoBack = back
	switch {
	case back:
		n.exempt = true
	case n.f.Memory.Phase() == memory.PhaseTrying:
		n.checkRetake(p)
		mayAllNeedIt := !isWorker(n) && !n.ready() // no server can tell an outage of the API from a fault that the publication mends
		n.exempt = !n.works() || n.sick || n.defect() != sound || n.unattended || mayAllNeedIt
		if n.sick && !n.ready() { // being cut off seems to be why its pod has failed before
			p.excused[n.role] = true
		}
		byHand := p.manual() || n.last.manual() // the operator has chosen the moment
		if !w.record.Paused.IsZero() || !p.rollout.Open(time.Now()) && !byHand {
			w.violate(obeysOperator, "%s tries %s", n.name, p.Short())
		}
	default:
		w.occurred["publication changes nothing"]++
	}
}

// observe is called after each step of a Follower.
func (n *simNode) observe() {
	m := &n.f.Memory
	if phase := m.Phase(); phase != n.phase {
		n.phase = phase
		n.w.note("phase "+string(phase), "%s, keeps %s", n.name, m.Kept.Short())
	}
	if !n.up || n.booting || n.f.InTurn() {
		return
	}

	if !n.accepted && n.role == "master" {
		n.w.lastBooted = n.last
	}
	n.accepted = true
	if n.last.ID != m.Accepted().ID {
		n.w.violate(acceptsItsOwn, "%s runs %s and accepts %s", n.name, n.last.Short(), m.Accepted().Short())
	} else if n.works() && n.defect() == sound {
		n.w.passed[groupContent{n.group, n.last.gives[n.group]}] = true
	}
}

// observeDecision checks a new record.
func (w *world) observeDecision(was record.Record) {
	for name, role := range w.record.Roles {
		for _, n := range w.nodes {
			if p := w.find(role.Turns[n.name].Publication); p != nil && n.lie != nil {
				p.excused[name] = true
			}
		}
	}
	for _, name := range simGroups {
		role := w.record.Roles[name]
		if old := was.Roles[name]; role.State != old.State || role.Stable != old.Stable {
			w.note("state "+string(role.State), "%s, stable %s, booted %s %.80q", name, role.Stable, role.Booted, role.Why)
		}

		// A liar speaks for a role if no other node reports for it.
		liars := w.live(func(n *simNode) bool { return n.lie != nil && n.lie.Role == name && n.lie.Runs == role.Stable })
		if p := w.find(role.Stable); p != nil && role.Stable != was.Roles[name].Stable && !role.Server && role.Done+role.Waiting == len(liars) {
			p.excused[name] = p.excused[name] || len(liars) > 0
		}
	}

	if size := len(annotation.Encode(&w.record)); size > 16<<10 {
		w.violate(staysSmall, "it has %d bytes", size)
	}
	for _, listed := range w.record.Publications {
		for _, refusal := range listed.Refusals {
			w.checkRefusal(w.find(listed.ID), refusal)
		}
	}
}

func (w *world) checkRefusal(p *simPublication, refusal record.Refusal) {
	if refusal.All && !isServerRole(refusal.Role) {
		w.violate(ownRoleOnly, "%s is refused for all: %.80q", p.Short(), refusal.Why)
	}
	// Nothing tells these coincidences from a publication that cuts nodes off, kills machines, or makes the agent exit.
	vanished := p.lost >= decision.MaxLost && strings.Contains(refusal.Why, "vanished")
	exited := p.restarts > follower.MaxStarts && strings.Contains(refusal.Why, "keeps exiting")
	sick := slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.sick && n.role == refusal.Role })
	hidden := sick && !w.apiFailed.Before(p.Time) // the outage seems to be why its pod has failed before
	speaksForKind := len(w.live(func(n *simNode) bool {
		return n.lie != nil && len(w.live(func(o *simNode) bool { return o.group == n.group && o.lie == nil && o.accepted })) == 0
	})) > 0
	conspire := len(w.live(func(n *simNode) bool { return n.lie != nil })) >= decision.MinRefusers
	if !refusal.All && (speaksForKind || conspire) {
		p.excused[refusal.Role] = true
	}
	if w.apiOutages > 1 || vanished || exited || hidden {
		p.excused[refusal.Role] = true
	}
	if w.isSoundForRole(p, refusal.Role) && w.isSound(p, "master") && w.isSound(p, "etcd") && !p.excused[refusal.Role] {
		w.violate(notRefused, "%s for %.20q: %.120q", p.Short(), refusal.Role, refusal.Why)
	}
}

func (w *world) isSound(p *simPublication, group string) bool {
	return p.gives[group].defect == sound && p.gives[group].era == w.era
}

func (w *world) isSoundForRole(p *simPublication, role string) bool {
	return !slices.ContainsFunc(simGroups, func(group string) bool { return kindOf(group).Role == role && !w.isSound(p, group) })
}

// isHindered reports whether a node of the role cannot take or prove a publication.
func (w *world) isHindered(role string) bool {
	return len(w.live(func(n *simNode) bool { return n.role == role && (n.sick || n.blocked) })) > 0
}

// checkChange is called before a machine's components change.
func (w *world) checkChange(n *simNode, p *simPublication, minor int) {
	if n.last != nil && p.Serial < n.last.Serial && !n.mayGoBack {
		w.violate(neverOlder, "%s goes from %s to %s", n.name, n.last.Short(), p.Short())
	}
	for _, other := range w.live(func(other *simNode) bool { return other.accepted && minor != n.minor }) {
		ahead := isWorker(n) && other.role == "master" && minor > other.minor
		behind := n.role == "master" && isWorker(other) && minor < other.minor
		if ahead || behind {
			w.violate(versionOrder, "%s takes 1.%d while %s runs 1.%d", n.name, minor, other.name, other.minor)
		}
	}
}

// checkAlways is called after each tick.
func (w *world) checkAlways() {
	var untried []*simNode
	for _, n := range w.nodes {
		counts := n.started && n.died.IsZero() && n.lie == nil && !n.exempt && n.ends.IsZero()
		if counts && !n.last.excused[n.role] && !w.passed[groupContent{n.group, n.last.gives[n.group]}] {
			untried = append(untried, n)
		}
	}

	for i, a := range untried {
		undisturbed := min(time.Since(a.since), time.Since(a.disturbed), time.Since(w.storeBack), time.Since(a.clumsyTill))
		if a.last.gives[a.group].defect.failsAtOnce() && undisturbed > trialLimit+2*time.Minute {
			w.violate(recovers, "%s still runs %s", a.name, a.last.Short())
		}
		for _, b := range untried[:i] {
			switch {
			case a.last != b.last:
			case a.group == b.group:
				w.violate(oneTries, "%s and %s run %s", a.name, b.name, a.last.Short())
			case w.passedInRole(a.last, a.role), w.passedInRole(a.last, b.role): // the first nodes of its other kinds go together
			case a.defect().failsAtOnce() && a.last.gives[a.group].defect.failsAtOnce() && b.last.gives[b.group].defect.failsAtOnce():
				w.violate(oneIsHarmed, "%s and %s run %s", a.name, b.name, a.last.Short())
			}
		}
	}
}

// calmLimit is how long a cluster gets to keep its promises once nothing disturbs it. It covers a window, an outage and aloneFor.
const calmLimit = 100 * time.Minute

// calm leaves the cluster alone until it has kept its promises. The operator resumes, and restarts the agents that wait for that.
func (w *world) calm() {
	w.note("calm", "")
	w.manifest = w.newest()
	for began, retried := time.Now(), false; w.broken == nil; {
		w.setPaused(false)
		for _, n := range w.live(func(n *simNode) bool { return n.own.Held == record.HoldRestart && n.lie == nil && w.storeWorks() }) {
			w.note("operator restarts an agent", "%s", n.name)
			n.startAgent()
		}
		if !retried && time.Since(began) > 20*time.Minute && w.bootSays("if that publication mends it") {
			w.publish("operator releases a correction", *w.newest())
			retried = true
		}
		w.wait(time.Minute)

		owed := w.owed()
		switch {
		case owed == nil && len(w.successor) == 0 && time.Since(began) >= 3*time.Minute:
			return
		case time.Since(began) < calmLimit:
		case owed != nil:
			w.violate(owed.invariant, "%s", owed.detail)
		default:
			return
		}
	}
}

// bootSays reports whether a node that does not come up has a text in its status.
func (w *world) bootSays(text string) bool {
	return len(w.live(func(n *simNode) bool { return !n.accepted && strings.Contains(n.waits, text) })) > 0
}

// owed returns a promise that the cluster has yet to keep, or nil.
func (w *world) owed() *violation {
	for _, n := range w.live(func(n *simNode) bool { return n.lie == nil }) {
		switch {
		case !n.accepted && w.canBoot(n):
			return &violation{becomesReady, fmt.Sprintf("%s is not ready: %s", n.name, n.waits)}
		case n.accepted && !n.exempt && n.started && n.last.gives[n.group].defect.failsAtOnce():
			return &violation{recovers, n.name + " still runs " + n.last.Short()}
		}
	}

	newest := w.newest()
	for _, role := range simGroups[:4] {
		if !w.mustReach(role) {
			continue
		}
		for _, n := range w.live(func(n *simNode) bool { return n.role == role }) {
			if n.sick || n.blocked && n.minor != newest.minor {
				continue
			}
			if n.last != newest || !n.ready() {
				return &violation{reachesAll, n.name + " is not ready with " + newest.Short()}
			}
			if r := w.record.Roles[role]; !w.isHindered(role) && (r.Stable != newest.Short() || r.State != record.Stable) {
				return &violation{reachesAll, fmt.Sprintf("%s is %s with %s: %.100s", role, r.State, r.Stable, r.Why)}
			}
		}
	}
	return nil
}

// canBoot reports whether one of the publications that a new node must try works for it.
func (w *world) canBoot(n *simNode) bool {
	if n.role != "etcd" && !w.apiWorks && (isWorker(n) || w.groups[0] == "etcd") {
		return false
	}
	if p := w.newest(); p.manual() && p.gives[n.group].defect == kills { // a machine that dies cannot try another one
		return false
	}
	ids := []*simPublication{w.bootsFirst(n.group)}
	if w.read().WhyRefused(w.newest().Short(), n.role) == "" && w.newest().minor == 36 {
		ids = append(ids, w.newest())
	}
	if n.role == "master" && w.newest().gives[n.group].defect != kills { // the newest comes first
		ids = append(ids, w.lastBooted)
	}

	return slices.ContainsFunc(ids, func(p *simPublication) bool {
		if p == nil || !w.isSound(p, n.group) {
			return false
		}
		_, err := n.plan(p)
		return err == nil
	})
}

// mustReach reports whether the newest publication must reach all nodes of a role. Liars can hold their role up.
func (w *world) mustReach(role string) bool {
	if w.bootSays("cannot be undone") {
		return false
	}

	p := w.newest()
	for _, r := range []string{"etcd", "master", role} {
		holdsUp := func(n *simNode) bool {
			return n.sick && !isWorker(n) || n.lie != nil && (n.lie.Role == r || n.role == r)
		}
		if slices.Contains(w.groups, r) && (!w.isSoundForRole(p, r) || p.excused[r] || slices.ContainsFunc(w.nodes, holdsUp)) {
			return false
		}
	}
	return p.firstMinor == 36 || !slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.role == "master" && n.minor != p.minor })
}
