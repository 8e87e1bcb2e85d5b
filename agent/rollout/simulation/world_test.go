package simulation

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/rollouttest"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/versions"
)

const (
	tick       = 5 * time.Second
	trialLimit = 5 * time.Minute
	resyncTime = 10 * time.Minute
)

// defect is what is wrong with a publication for one group.
type defect string

const (
	sound     defect = ""
	unusable  defect = "cannot be planned"
	unitFails defect = "has a unit that fails"
	crashLoop defect = "has a pod that crashes"
	cutsOff   defect = "cuts the node off"
	badAtBoot defect = "fails at boot"
	badLater  defect = "fails later"
	noPods    defect = "lets no new pod start"
	sideFails defect = "has a minor pod that crashes"
	kills     defect = "kills the machine"
)

var defects = []defect{unusable, unitFails, crashLoop, cutsOff, badAtBoot, badLater, badLater, noPods, sideFails, kills}

func (d defect) failsAtOnce() bool {
	return slices.Contains([]defect{unitFails, crashLoop, cutsOff, noPods, sideFails}, d)
}

// content is what a publication gives one group. Equal contents change nothing on a node.
type content struct {
	files    int // the serial of the publication that changed them
	services int // the same for the agent's own settings
	era      int // it works only in this era of the world
	defect   defect
	delay    time.Duration // of badLater
}

// simPublication is a publication, and what the simulation knows about it.
type simPublication struct {
	assets.Publication
	gives      map[string]content // by group
	minor      int                // of Kubernetes
	firstMinor int                // it has the assets from this version on
	rollout    config.Rollout
	unreadable bool // its configuration does not even tell a node its role

	lost, restarts int             // of machines and of agents, while they had a turn for it
	excused        map[string]bool // the roles that may refuse it although it is sound
}

// simGroups are the Auto Scaling groups, each with one kind of node.
var simGroups = []string{"etcd", "master", "minion", "gpu", "ingress", "arm"}

func kindOf(group string) record.Kind {
	switch group {
	case "ingress":
		return record.Kind{Role: "minion", Pool: group, Arch: "amd64"}
	case "arm":
		return record.Kind{Role: "minion", Arch: "arm64"}
	}
	return record.Kind{Role: group, Arch: "amd64"}
}

func isServerRole(role string) bool { return role == "master" || role == "etcd" }

// world is one simulated cluster. Everything in it happens in one goroutine, and all chance comes from rand.
type world struct {
	ctx, ended context.Context // the test's, and one that makes requests to the store fail
	rand       *rand.Rand
	scene      func(*world) // nil for most stories
	mistake    mistake
	occurred   map[string]int
	began      time.Time
	story      []string
	broken     *violation

	nodes             []*simNode
	launched          int
	successor         []launch
	groups            []string // those that the cluster has
	founders          []string // those that had nodes at first
	ledWith           int      // the serial of the last candidate that a leading master has seen
	hadLiar, upgraded bool
	tagged            bool // EC2 knows each role and pool

	published []*simPublication
	manifest  *simPublication // the newest, unless an old one was put back
	mirror    *simPublication // nil without a mirror
	era       int
	bootsOnly bool // the end of the last era harms only machines that boot

	store     rollouttest.Records
	api       rollouttest.Nodes
	record    record.Record
	running   versions.Record
	announced uint32
	lock      *simNode

	storeBack, apiBack time.Time // when their outages end
	hadLongOutage      bool
	apiWorks           bool
	apiFailing         time.Time // since when; short recoveries do not reset it
	apiFailed          time.Time // when it last did
	apiOutages         int       // those that outlasted a trial, for whatever cause

	passed     map[groupContent]bool         // a node has worked with it
	soundAt    map[string]time.Time          // when a group's new nodes last got a sound publication
	unbootable map[*simPublication]time.Time // when a master found that it is
	lastBooted *simPublication               // by a master
}

type groupContent struct {
	group string
	content
}

// launch is an instance that Auto Scaling will start in place of another.
type launch struct {
	at       time.Time
	replaces *simNode
	outage   time.Duration // of something that its boot needs
}

// note counts that something has occurred, and adds it to the story.
func (w *world) note(kind, format string, args ...any) {
	if w.broken != nil {
		return
	}
	w.occurred[kind]++
	w.story = append(w.story, fmt.Sprintf("%9s %s: %s", time.Since(w.began), kind, fmt.Sprintf(format, args...)))
}

func (w *world) oneIn(n int) bool { return w.rand.IntN(n) == 0 }

func (w *world) between(least, most time.Duration) time.Duration {
	return least + time.Duration(w.rand.Int64N(int64(most-least))).Truncate(tick)
}

func pick[T any](w *world, from []T) T { return from[w.rand.IntN(len(from))] }

func (w *world) newest() *simPublication { return w.published[len(w.published)-1] }

func (w *world) storeWorks() bool { return !time.Now().Before(w.storeBack) }

// find returns the publication with an ID or a short ID, or nil.
func (w *world) find(id string) *simPublication {
	for _, p := range w.published {
		if id != "" && strings.HasPrefix(p.ID, id) {
			return p
		}
	}
	return nil
}

// publish makes p the newest publication. Its ID begins with its serial, for the story's sake.
func (w *world) publish(kind string, p simPublication) {
	serial := len(w.published) + 1
	id := fmt.Sprintf("%02d-%x", serial, sha256.Sum256([]byte{byte(serial)}))[:64]
	p.lost, p.restarts = 0, 0
	p.Publication, p.excused = assets.Publication{ID: id, Serial: serial, Time: time.Now().UTC()}, map[string]bool{}

	if w.mirror != nil {
		w.mirror = pick(w, w.published)
	}
	w.published = append(w.published, &p)
	w.manifest = &p
	w.note(kind, "%s has 1.%d (assets from 1.%d), %v, %v", p.Short(), p.minor, p.firstMinor, p.rollout, p.gives)
}

// live returns the machines that run, and for which keep is true.
func (w *world) live(keep func(*simNode) bool) (all []*simNode) {
	for _, n := range w.nodes {
		if n.died.IsZero() && n.ends.IsZero() && keep(n) {
			all = append(all, n)
		}
	}
	return all
}

func ofRole(role string) func(*simNode) bool { return func(n *simNode) bool { return n.role == role } }

func anyNode(*simNode) bool { return true }

// launch starts a new machine.
func (w *world) launch(group string) *simNode {
	w.launched++
	n := &simNode{w: w, name: fmt.Sprintf("%s-%02d", group, w.launched), role: kindOf(group).Role, group: group,
		zone: pick(w, []string{"a", "b"})}
	n.knewOf = w.ledWith
	w.nodes = append(w.nodes, n)
	n.startAgent()
	return n
}

// terminate ends a machine. Its Node and its entries in the records stay until its successor starts.
func (w *world) terminate(n *simNode) {
	if p := w.find(w.record.Roles[n.role].Turns[n.name].Publication); p != nil && n.ends.IsZero() {
		p.lost++
	}
	n.died = time.Now()
	n.unlock()
	w.successor = append(w.successor, launch{at: time.Now().Add(w.between(time.Minute, 4*time.Minute)), replaces: n})
}

// step lets one tick pass.
func (w *world) step() {
	time.Sleep(tick)
	w.replaceMachines()
	w.observeAPI()

	news := w.announced != w.record.Revision && slices.ContainsFunc(w.nodes, (*simNode).keepsRecord)
	if news {
		w.announced = w.record.Revision
	}
	w.rand.Shuffle(len(w.nodes), func(i, j int) { w.nodes[i], w.nodes[j] = w.nodes[j], w.nodes[i] })
	leader := w.leader()
	for _, n := range w.nodes {
		n.register()
		if n.died.IsZero() {
			n.step(news)
		}
		if n.keepsRecord() && w.storeWorks() {
			w.decide(n, n == leader)
		}
	}
	w.checkAlways()
	w.checkEvidence()
}

// replaceMachines starts the successors that are due.
func (w *world) replaceMachines() {
	w.successor = slices.DeleteFunc(w.successor, func(l launch) bool {
		if time.Now().Before(l.at) {
			return false
		}
		w.nodes = slices.DeleteFunc(w.nodes, func(n *simNode) bool { return n == l.replaces })
		w.api.Delete(l.replaces.name)
		if !l.replaces.ends.IsZero() { // a scale-in
			return true
		}
		n := w.launch(l.replaces.group)
		n.waitsTill = time.Now().Add(l.outage)
		w.note("successor", "%s for %s", n.name, l.replaces.name)
		return true
	})
}

// observeAPI finds out whether any API server answers.
func (w *world) observeAPI() {
	serves := func(role string) bool {
		return slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.role == role && n.works() })
	}
	w.apiWorks = !time.Now().Before(w.apiBack) && serves("master") && (w.groups[0] != "etcd" || serves("etcd"))
	if w.apiWorks {
		return
	}

	if time.Since(w.apiFailed) > 2*watch.SettleTime {
		w.apiFailing = time.Now()
	}
	const long = trialLimit - time.Minute
	if time.Since(w.apiFailing) >= long && w.apiFailed.Sub(w.apiFailing) < long {
		w.apiOutages++
	}
	w.apiFailed = time.Now()
}

// leader returns the master that runs the Node controller, or nil.
func (w *world) leader() (leader *simNode) {
	for _, n := range w.nodes {
		if w.apiWorks && n.role == "master" && n.works() && n.following && (leader == nil || n.name < leader.name) {
			leader = n
		}
	}
	return leader
}
