package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
)

// play tells one story: a cluster is founded, suffers some episodes, and is then left alone with a sound publication.
func (w *world) play() {
	w.found()
	if w.scene != nil {
		w.scene(w)
		w.wait(20 * time.Minute)
		w.calm()
	}

	for range 2 + w.rand.IntN(3) {
		if w.oneIn(2) {
			pick(w, conditions)(w)
			w.wait(time.Minute)
		}
		w.publishSomething()
		for range w.rand.IntN(6) {
			w.wait(w.between(0, pick(w, []time.Duration{30 * time.Second, 2 * time.Minute, 8 * time.Minute})))
			pick(w, slices.Concat(events, conditions))(w)
		}
		w.wait(w.between(tick, 2*time.Minute))
		if !w.oneIn(3) {
			w.calm()
		}
		if w.oneIn(2) {
			w.awaitLateFaults()
		}
	}

	for _, n := range w.live(func(n *simNode) bool { return n.lie != nil || n.sick }) {
		w.note("operator replaces a node", "%s", n.name)
		w.terminate(n)
		w.wait(6 * time.Minute)
	}
	w.calm()
	if w.broken == nil && slices.ContainsFunc(w.groups, func(group string) bool { return !w.mustReach(kindOf(group).Role) }) {
		w.publish("sound publication", w.edited(w.lastSound(), simGroups))
		w.calm()
	}
}

func (w *world) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && w.broken == nil; {
		w.step()
	}
}

// found starts a cluster.
func (w *world) found() {
	w.publish("first publication", simPublication{gives: map[string]content{}, minor: 36, firstMinor: 36, rollout: config.Default().Rollout})
	w.published[0].rollout.WavePercent = pick(w, []int{10, 30, 50, 100})
	w.tagged = w.oneIn(2)
	if w.oneIn(2) {
		w.mirror = w.manifest
	}

	w.groups = simGroups[1:]
	if w.oneIn(4) {
		w.groups = simGroups
	}
	sizes := map[string]int{"etcd": pick(w, []int{1, 3}), "master": pick(w, []int{1, 3}), "minion": 2 + w.rand.IntN(5),
		"gpu": 1 + w.rand.IntN(2), "ingress": 1 + w.rand.IntN(3), "arm": w.rand.IntN(3)}
	for _, group := range w.groups {
		w.occurred[fmt.Sprint(sizes[group], " ", group)]++
		for range sizes[group] {
			w.note("launch", "%s", w.launch(group).name)
		}
	}
	w.wait(2 * time.Minute)
	w.founders = slices.DeleteFunc(slices.Clone(w.groups), func(group string) bool { return sizes[group] == 0 })
}

// lastSound returns the last publication without a defect.
func (w *world) lastSound() *simPublication {
	for _, p := range slices.Backward(w.published) {
		if !slices.ContainsFunc(simGroups, func(group string) bool { return p.gives[group].defect != sound }) {
			return p
		}
	}
	return nil
}

// edited returns a publication like from, for the present era and version, in which the files of some groups differ.
func (w *world) edited(from *simPublication, groups []string) simPublication {
	p := *from
	p.gives, p.rollout.Mode, p.rollout.Window = maps.Clone(from.gives), config.RolloutAuto, ""
	p.minor = w.newest().minor
	for _, group := range simGroups {
		c := p.gives[group]
		c.era = w.era
		if slices.Contains(groups, group) {
			c.files = len(w.published) + 1
		}
		p.gives[group] = c
	}
	return p
}

func (w *world) publishSomething() {
	groups := pick(w, [][]string{simGroups, simGroups, {"master"}, {"minion"}, simGroups[2:], simGroups[2:], {pick(w, w.groups)}})
	p, kind := w.edited(w.lastSound(), groups), "sound publication"
	edit := func(change func(*content)) {
		for _, group := range groups {
			c := p.gives[group]
			change(&c)
			p.gives[group] = c
		}
	}

	if w.oneIn(4) {
		w.occurred["publication restarts the agent"]++
		edit(func(c *content) { c.services = c.files })
	}
	if w.oneIn(5) && p.minor == 36 {
		w.occurred["upgrade"]++
		p.minor, p.firstMinor = 37, pick(w, []int{36, 36, 37})
	}
	switch w.rand.IntN(10) {
	case 0:
		opens := time.Now().UTC().Add(w.between(5*time.Minute, 20*time.Minute))
		p.rollout.Window = opens.Format("15:04-") + opens.Add(20*time.Hour).Format("15:04")
	case 1:
		p.rollout.Mode = "restart"
	}

	if w.oneIn(6) { // such as an add-on
		p = *w.newest()
		w.publish("publication for no node", p)
		return
	}

	switch choice := w.rand.IntN(14); {
	case choice < 7:
		d, delay := pick(w, defects), w.between(time.Minute, pick(w, []time.Duration{3 * time.Minute, 50 * time.Minute}))
		if w.oneIn(3) { // it changes more groups than it breaks
			groups = []string{pick(w, groups)}
		}
		edit(func(c *content) {
			c.defect = d
			if d == badLater {
				c.delay = delay
			}
		})
		kind, p.unreadable = "publication that "+string(d), d == unusable && len(groups) == len(simGroups)
	case choice == 7:
		kind, p = "undo", *pick(w, w.published)
	case choice == 8:
		kind, p = "retry", *w.newest()
	case choice == 9 && w.era == 0:
		w.era, w.bootsOnly = 1, w.oneIn(2)
		w.note("world breaks", "only for boots: %v", w.bootsOnly)
		for _, old := range w.published {
			old.excused["master"] = true
		}
		w.wait(w.between(0, 10*time.Minute))
		p = w.edited(w.lastSound(), simGroups)
	}
	p.minor = max(p.minor, w.newest().minor)
	w.publish(kind, p)
}

// toOne lets something happen to a node for which keep is true. Half of the time it prefers a node in its turn.
func (w *world) toOne(kind string, keep func(*simNode) bool, do func(*simNode)) {
	all := w.live(func(n *simNode) bool { return keep(n) && n.f.InTurn() })
	if len(all) == 0 || w.oneIn(2) {
		all = w.live(keep)
	}
	if len(all) > 0 {
		n := pick(w, all)
		w.note(kind, "%s", n.name)
		n.disturbed = time.Now()
		if n.f.InTurn() {
			w.find(n.f.Memory.Trial.ID).restarts++
		}
		do(n)
	}
}

// outage returns the end of an outage. Only one in a story outlasts a trial.
func (w *world) outage(kind string) time.Time {
	d := w.between(tick, 2*time.Minute)
	if !w.hadLongOutage && w.oneIn(2) {
		w.hadLongOutage, d, kind = true, w.between(trialLimit, 4*trialLimit), "long "+kind
	}
	w.note(kind, "%s", d)
	return time.Now().Add(d)
}

func isWorker(n *simNode) bool { return !isServerRole(n.role) }

var events = []func(*world){
	func(w *world) { w.toOne("worker is lost", isWorker, w.terminate) },
	func(w *world) { w.toOne("server is lost", func(n *simNode) bool { return !isWorker(n) }, w.terminate) },
	func(w *world) { w.toOne("agent is restarted", anyNode, (*simNode).startAgent) },
	func(w *world) { w.toOne("reboot", anyNode, (*simNode).reboot) },
	func(w *world) { w.storeBack = w.outage("outage of the store") },
	func(w *world) { w.apiBack = w.outage("outage of the API") },
	func(w *world) { w.setPaused(w.record.Paused.IsZero()) },
	func(w *world) {
		w.toOne("bookkeeping fails", anyNode, func(n *simNode) { n.clumsyTill = time.Now().Add(w.between(tick, 8*time.Minute)) })
	},
	func(w *world) {
		w.note("all masters are lost", "")
		for _, n := range w.live(ofRole("master")) {
			w.terminate(n)
		}
	},
	func(w *world) {
		group := pick(w, simGroups[2:])
		for i := 0; i < 2 && len(w.live(isWorker)) < 14; i++ {
			w.note("scale-out", "%s", w.launch(group).name)
		}
	},
	func(w *world) {
		w.manifest = pick(w, w.published)
		w.note("old manifest is put back", "%s", w.manifest.Short())
	},
	func(w *world) {
		w.toOne("minion lies", func(n *simNode) bool { return n.role == "minion" && n.up }, w.makeUpLie)
	},
}

// conditions are events that last, and may also come before a publication.
var conditions = []func(*world){
	func(w *world) {
		w.toOne("node falls sick", func(n *simNode) bool { return n.accepted }, func(n *simNode) {
			n.sick = true
			for _, p := range w.published { // nothing tells this from a late fault
				p.excused[n.role] = true
			}
		})
	},
	func(w *world) { w.toOne("node is stopped", isWorker, w.stop) },
	func(w *world) { w.toOne("budget blocks", isWorker, func(n *simNode) { n.blocked = true }) },
	func(w *world) {
		for range 2 {
			w.toOne("scale-in", isWorker, w.scaleIn)
		}
	},
	func(w *world) {
		group := pick(w, simGroups[3:])
		w.note("group is emptied", "%s", group)
		for _, n := range w.live(func(n *simNode) bool { return n.group == group }) {
			w.scaleIn(n)
		}
	},
	func(w *world) {
		w.toOne("outage during a boot", func(n *simNode) bool { return n.role != "etcd" }, func(n *simNode) {
			w.terminate(n)
			w.successor[len(w.successor)-1].outage = w.between(trialLimit, 3*trialLimit)
		})
	},
	func(w *world) { w.setPaused(true) },
}

// stop switches a machine off for good. Its Node stays. A story stops only one, since two that go silent look like a late fault.
func (w *world) stop(n *simNode) {
	if !slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.stopped }) {
		w.terminate(n)
		n.stopped, w.successor = true, w.successor[:len(w.successor)-1]
	}
}

func (w *world) scaleIn(n *simNode) {
	if n.ready() && n.up {
		n.ends = time.Now().Add(w.between(15*time.Second, 2*time.Minute))
	}
}

// awaitLateFaults lets the time pass in which a late fault shows, and the nodes must recover.
func (w *world) awaitLateFaults() {
	for range 70 {
		if len(w.live(func(n *simNode) bool { return n.started && n.last.gives[n.group].defect == badLater })) > 0 {
			w.wait(time.Minute)
		}
	}
}

func (w *world) setPaused(paused bool) {
	r := w.record
	if r.Paused.IsZero() != paused || !w.storeWorks() {
		return
	}
	w.note("pause", "%v", paused)
	r.Paused, r.Revision = time.Time{}, r.Revision+1
	if paused {
		r.Paused = time.Now().UTC()
	}
	w.write(r)
}

// makeUpLie gives a node a false report.
func (w *world) makeUpLie(n *simNode) {
	w.hadLiar = true
	huge := strings.Repeat("ü\n", 1000)
	some := func() string {
		return pick(w, []string{w.newest().Short(), w.newest().Short(), pick(w, w.published).Short(), "", huge})
	}
	n.lie = &record.NodeReport{Role: pick(w, []string{"minion", "minion", "gpu", "master", "etcd", huge}), Runs: some(), Booted: some(),
		Down: w.oneIn(2), Held: pick(w, []record.Hold{"", record.HoldUnusable, record.HoldRestart, record.Hold(huge)}), Why: huge}
	if !w.oneIn(3) {
		n.lie.Refused = &record.NodeRefusal{Publication: some(), Why: huge}
	}
	if w.oneIn(3) {
		n.lie.Request = &record.Request{What: huge, Publication: some(), AnyTime: w.oneIn(3), Asked: time.Now()}
	}
	if role := w.record.Roles[n.role]; role.Turns[n.name].Publication != "" || slices.Contains(role.Tried, n.name) {
		w.find(cmp.Or(role.Turns[n.name].Publication, w.record.Candidate().ID)).excused[n.role] = true
	}
	w.note("lie", "%s: role %.8q, runs %.12q, refuses: %v, asks: %v", n.name, n.lie.Role, n.lie.Runs, n.lie.Refused != nil, n.lie.Request != nil)
}
