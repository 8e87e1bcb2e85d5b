package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
)

// play tells one story: a cluster is founded, suffers some episodes, and is then left alone with a sound publication.
func (w *world) play() {
	w.found()
	for range 2 + w.rand.IntN(3) {
		w.publishSomething()
		for range w.rand.IntN(6) {
			w.wait(w.between(0, pick(w, []time.Duration{30 * time.Second, 2 * time.Minute, 8 * time.Minute})))
			pick(w, events)(w)
		}
		w.wait(w.between(tick, 2*time.Minute))
		if !w.oneIn(3) {
			w.calm()
		}
	}

	for _, n := range w.live(func(n *simNode) bool {
		return n.lie != nil || n.release != current && (isServerRole(n.role) || !n.works())
	}) {
		w.note("operator replaces a node", "%s", n.name)
		w.terminate(n)
		w.wait(6 * time.Minute)
	}
	w.calm()
	if w.broken == nil && slices.ContainsFunc(w.roles, func(role string) bool { return !w.mustReach(role) }) {
		w.publish("sound publication", w.edited(w.lastSound(), simRoles))
		w.calm()
	}
}

func (w *world) wait(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && w.broken == nil; {
		w.step()
	}
}

// found starts a cluster, sometimes with agents of an earlier release.
func (w *world) found() {
	w.publish("first publication", simPublication{roles: map[string]content{}, minor: 36, firstMinor: 36, rollout: config.Default().Rollout})
	w.published[0].rollout.WavePercent = pick(w, []int{10, 30, 100})
	if w.oneIn(2) {
		w.mirror = w.manifest
	}

	w.roles = simRoles[1:]
	if w.oneIn(4) {
		w.roles = simRoles
	}
	releases := pick(w, [][]release{{current}, {current}, {current}, {current}, {current, releaseA5}, {current, current, releaseA5, release1D}})
	sizes := map[string]int{"etcd": pick(w, []int{1, 3}), "master": pick(w, []int{1, 3}), "minion": 2 + w.rand.IntN(5), "gpu": 1 + w.rand.IntN(3)}
	for _, role := range w.roles {
		w.occurred[fmt.Sprint(sizes[role], " ", role)]++
		for range sizes[role] {
			n := w.launch(role, pick(w, releases))
			w.note("launch", "%s %s", n.name, n.release)
		}
	}
	w.wait(2 * time.Minute)
}

// lastSound returns the last publication without a defect.
func (w *world) lastSound() *simPublication {
	for _, p := range slices.Backward(w.published) {
		if !slices.ContainsFunc(simRoles, func(role string) bool { return p.roles[role].defect != sound }) {
			return p
		}
	}
	return nil
}

// edited returns a publication like from, for the present era and version, in which the files of some roles differ.
func (w *world) edited(from *simPublication, roles []string) simPublication {
	p := *from
	p.roles, p.rollout.Mode, p.rollout.Window = maps.Clone(from.roles), config.RolloutAuto, ""
	p.minor = w.newest().minor
	for _, role := range simRoles {
		c := p.roles[role]
		c.era = w.era
		if slices.Contains(roles, role) {
			c.files = len(w.published) + 1
		}
		p.roles[role] = c
	}
	return p
}

func (w *world) publishSomething() {
	roles := pick(w, [][]string{simRoles, simRoles, {"master"}, {"minion"}, {"minion"}, {"minion", "gpu"}, {pick(w, w.roles)}})
	p, kind := w.edited(w.lastSound(), roles), "sound publication"
	edit := func(change func(*content)) {
		for _, role := range roles {
			c := p.roles[role]
			change(&c)
			p.roles[role] = c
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

	switch choice := w.rand.IntN(14); {
	case choice < 7:
		d, delay := pick(w, defects), w.between(time.Minute, 3*time.Minute)
		edit(func(c *content) {
			c.defect = d
			if d == badLater {
				c.delay = delay
			}
		})
		kind, p.unreadable = "publication that "+string(d), d == unusable && len(roles) == len(simRoles)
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
		p = w.edited(w.lastSound(), simRoles)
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
		role := pick(w, simRoles[2:])
		for i := 0; i < 2 && len(w.live(isWorker)) < 12; i++ {
			w.note("scale-out", "%s", w.launch(role, current).name)
		}
	},
	func(w *world) {
		w.manifest = pick(w, w.published)
		w.note("old manifest is put back", "%s", w.manifest.Short())
	},
	func(w *world) {
		w.toOne("minion lies", func(n *simNode) bool { return n.role == "minion" && n.release == current && n.up }, w.makeUpLie)
	},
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
	huge := strings.Repeat("ü\n", 1000)
	some := func() string {
		return pick(w, []string{w.newest().Short(), w.newest().Short(), pick(w, w.published).Short(), "", huge})
	}
	n.lie = &Report{Role: pick(w, []string{"minion", "minion", "gpu", "master", "etcd", huge}), Runs: some(), Booted: some(),
		Down: w.oneIn(2), Held: pick(w, []Hold{"", HoldUnusable, HoldRestart, Hold(huge)}), Why: huge}
	if !w.oneIn(3) {
		n.lie.Refused = &Verdict{Of: some(), Why: huge}
	}
	if w.oneIn(3) {
		n.lie.Request = &Request{What: huge, Of: some(), AnyTime: w.oneIn(3), Asked: time.Now()}
	}
	if role := w.record.Roles[n.role]; role.Turns[n.name].Of != "" || slices.Contains(role.Tried, n.name) {
		w.find(cmp.Or(role.Turns[n.name].Of, w.record.Candidate().ID)).excused[n.role] = true
	}
	w.note("lie", "%s: role %.8q, runs %.12q, refuses: %v, asks: %v", n.name, n.lie.Role, n.lie.Runs, n.lie.Refused != nil, n.lie.Request != nil)
}
