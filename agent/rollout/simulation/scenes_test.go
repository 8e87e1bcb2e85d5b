package simulation

import (
	"cmp"
	"slices"
	"time"
)

// firstScene is the first seed whose story opens with a scene. The seeds after it take the scenes in turn.
const firstScene = 1_000_000

// scenes are coincidences that chance rarely brings about.
var scenes = []func(*world){
	0: func(w *world) { // a wrong remedy for sick nodes
		for _, n := range w.live(ofRole("gpu")) {
			n.sick = true
		}
		w.publishWith(content{defect: sideFails}, "gpu")
	},
	1: func(w *world) { w.loseMastersThatCannotBoot() },
	2: func(w *world) { // with a paused change
		w.loseMastersThatCannotBoot()
		w.setPaused(true)
		w.publishWith(content{}, "master")
	},
	3: func(w *world) { // with an upgrade
		w.loseMastersThatCannotBoot()
		w.publishWith(content{}, "master").minor = 37
	},
	4: func(w *world) { // with a wrong correction
		w.loseMastersThatCannotBoot()
		w.publishWith(content{defect: sideFails}, "master")
	},
	5: func(w *world) { // an add-on follows a late fault
		w.publishWith(content{defect: badLater, delay: 15 * time.Minute}, simGroups...)
		w.wait(10 * time.Minute)
		w.publish("publication for no node", *w.newest())
	},
	6: func(w *world) { // a budget blocks the first drain
		slices.MinFunc(w.live(ofRole("minion")), func(a, b *simNode) int { return cmp.Compare(a.name, b.name) }).blocked = true
		w.publishWith(content{}, simGroups...).minor = 37
	},
	7: func(w *world) { // a mistake for a pool without nodes
		for _, n := range w.live(func(n *simNode) bool { return n.group == "ingress" }) {
			w.scaleIn(n)
		}
		w.wait(6 * time.Minute)
		w.publishWith(content{defect: noPods}, "ingress")
	},
	8: func(w *world) { // a correction follows a fault that looks like an outage
		w.publishWith(content{defect: cutsOff}, "master")
		w.wait(time.Minute)
		w.publishWith(content{}, "master")
	},
}

// publishWith publishes other files for some groups, with c's defect.
func (w *world) publishWith(c content, groups ...string) *simPublication {
	p := w.edited(w.lastSound(), groups)
	for _, group := range groups {
		c.files = p.gives[group].files
		p.gives[group] = c
	}
	w.publish("publication of a scene", p)
	return w.newest()
}

func (w *world) loseMastersThatCannotBoot() {
	w.publishWith(content{defect: badAtBoot}, "master")
	w.calm()
	for _, n := range w.live(ofRole("master")) {
		w.terminate(n)
	}
}
