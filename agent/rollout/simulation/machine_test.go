package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/rollout/worker"
	"rekindle/agent/status/reasons"
	"rekindle/agent/versions"
	"rekindle/internal/sleep"
)

// simNode is a machine with its agent. It implements Machine and Cluster.
type simNode struct {
	w           *world
	name, role  string
	group, zone string
	lie         *record.NodeReport // what it reports instead of the truth
	died        time.Time          // or was stopped
	stopped     bool
	ends        time.Time // when a scale-in ends it
	sick        bool      // its minor pod crashes for a cause on the machine
	blocked     bool      // a disruption budget keeps its pods
	waitsTill   time.Time // its boot fails until then, because of KMS or a quorum

	// The machine.
	disk       []byte          // Memory
	last       *simPublication // the last one that was applied, also before a reboot
	started    bool            // its components have been started since the machine booted
	fromBoot   bool            // and have not changed since
	since      time.Time       // when they last changed
	bootEra    int
	minor      int
	settled    bool      // see runningPath
	clumsyTill time.Time // Save, Settle and Lock fail until then

	// The agent.
	f                 *follower.Follower
	self              choice.Node
	serving           *simPublication // the services' settings
	following, up     bool
	attempts          int
	nextTry, nextSync time.Time
	booting           bool               // its last report named no publication
	waits             string             // as its status says
	looked            assets.Publication // the newest that it has read

	connection
	observations
	history
}

var errOutage = errors.New("503 SlowDown")

// startAgent starts a new process, which knows only what is on the disk.
func (n *simNode) startAgent() {
	n.unlock()
	n.f = &follower.Follower{Machine: n, Cluster: n, Save: n.save, Logger: slog.New(slog.DiscardHandler)}
	n.f.Ending = func() bool { return !n.ends.IsZero() }
	n.f.Show = func(now follower.Status) { n.waits = now.Waits }
	if n.disk != nil {
		n.w.must(json.Unmarshal(n.disk, &n.f.Memory))
	}
	n.self, n.serving, n.following, n.up = choice.Node{Pool: kindOf(n.group).Pool, Arch: kindOf(n.group).Arch, Running: n.settled}, nil, false, false
	n.attempts, n.nextTry, n.waits, n.looked = n.f.Switches(), time.Time{}, "", assets.Publication{}
	n.own, n.worker, n.decider = record.NodeReport{}, &worker.Reporter{Awaits: n.f.Awaits}, &masters.Decider{Logger: n.f.Logger}
}

func (n *simNode) reboot() {
	n.started, n.settled = false, false
	n.startAgent()
}

func (n *simNode) clumsy() bool { return time.Now().Before(n.clumsyTill) }

func (n *simNode) save(_ context.Context, m memory.Memory) (err error) {
	if n.clumsy() {
		n.w.occurred["Save fails"]++
		return errors.New("no space left on device")
	}
	n.disk, err = json.Marshal(m)
	return err
}

// step does what Run in package agent and Coordinator.Run do in one tick.
func (n *simNode) step(news bool) {
	scaledIn := !n.ends.IsZero() && time.Now().After(n.ends)
	if scaledIn || n.defect() == kills && time.Since(n.since) >= tick {
		n.w.note("machine dies", "%s", n.name)
		n.w.terminate(n)
		return
	}
	if !n.up && !time.Now().Before(n.nextTry) {
		n.attempt()
	}
	if !n.following {
		return
	}

	if news {
		n.f.Notify(true)
	}
	if n.up && time.Now().After(n.nextSync) {
		n.nextSync = time.Now().Add(n.w.between(resyncTime*9/10, resyncTime*11/10))
		n.resynced()
	}
	if _, err := n.f.Step(n.w.ctx); err != nil {
		n.w.note("agent restarts itself", "%s", n.name)
		n.startAgent()
	}
	n.observe()
}

// attempt boots once.
func (n *simNode) attempt() {
	view, ok := n.bootView()
	if !ok {
		return
	}

	n.looked = view.Newest
	err := n.boot(view)
	switch {
	case err == nil:
		n.up, n.nextSync = true, time.Now().Add(resyncTime)
		n.f.Up()
		if !n.f.InTurn() {
			n.recordRunning()
		}
	case errors.Is(err, follower.ErrRestart), n.f.BootFailed(n.w.ctx, err) != nil:
		n.w.note("boot starts again", "%s: %v", n.name, err)
		n.startAgent()
	default:
		n.nextTry = time.Now().Add(sleep.Backoff(n.attempts, 2*time.Second, time.Minute))
		n.attempts++
	}
}

// boot loads, plans and applies the publication that the Follower chooses.
func (n *simNode) boot(view record.View) error {
	var p *simPublication
	err := n.f.Boot(n.w.ctx, view, &n.self, func(id string) (follower.Loaded, error) {
		p = n.w.find(id)
		if p == nil || p.unreadable {
			return follower.Loaded{}, reasons.Fail(reasons.ConfigInvalid, "", errors.New("cluster.yaml is unreadable"))
		}

		c := &config.Config{Role: n.role, Pool: kindOf(n.group).Pool, Rollout: p.rollout}
		c.Timeouts.Unit, c.Kubernetes.Version = trialLimit, semantic(p.minor)
		newest := n.w.find(view.Newest.ID)
		readsNewest := !newest.unreadable && !view.Stale && !n.self.Running
		return follower.Loaded{Publication: p.Publication, Config: c, Instance: n.name, Server: isServerRole(n.role),
			NewestIsManual: readsNewest && newest.manual()}, nil
	})
	if err != nil {
		return err
	}

	minor, err := n.plan(p)
	if err != nil {
		return err
	}
	if time.Now().Before(n.waitsTill) {
		return reasons.Fail(reasons.PKIBlocked, "", errOutage)
	}
	if n.serving != nil && !n.sameServices(p) {
		return follower.ErrRestart
	}
	n.serving, n.following = p, true
	n.observeBoot(p, view)
	return n.run(p, minor)
}

func (p *simPublication) manual() bool { return p.rollout.Mode != config.RolloutAuto }

func (n *simNode) sameServices(p *simPublication) bool {
	return n.serving.gives[n.group].services == p.gives[n.group].services
}

func semantic(minor int) string { return fmt.Sprintf("1.%d.0", minor) }

// plan returns the minor version of Kubernetes that the node would run with a publication.
func (n *simNode) plan(p *simPublication) (minor int, err error) {
	if p.gives[n.group].defect == unusable {
		return 0, reasons.Fail(reasons.PlanInvalid, "", errors.New("a template is wrong"))
	}
	if n.role == "etcd" {
		return 0, nil
	}

	c, self, running := config.Config{}, versions.Node{Instance: n.name, API: n.role == "master"}, n.w.running
	c.Kubernetes.Version = semantic(p.minor)
	if n.minor != 0 {
		self.Ran.Kubernetes = semantic(n.minor)
	}
	if n.minor != 0 && !n.w.storeWorks() {
		running = versions.Fallback(n.name, self.Ran, nil)
	}
	_, err = running.Restrict(&c, self)
	n.w.must(err)
	_, err = fmt.Sscanf(c.Kubernetes.Version, "1.%d.0", &minor)
	n.w.must(err)

	has := func(q assets.Publication) bool {
		return n.w.find(q.ID).firstMinor <= minor && minor <= n.w.find(q.ID).minor
	}
	if !has(p.Publication) && !slices.ContainsFunc(n.w.record.LendersAfter(p.Publication, n.looked), has) {
		n.w.occurred["version's assets are missing"]++
		return 0, reasons.Fail(reasons.PlanInvalid, "", fmt.Errorf("%s has no assets of 1.%d", p.Short(), minor))
	}
	return minor, nil
}

func (n *simNode) changes(p *simPublication, minor int) bool {
	return !n.started || p.gives[n.group] != n.last.gives[n.group] || minor != n.minor
}

// run makes the machine run a publication.
func (n *simNode) run(p *simPublication, minor int) error {
	if n.changes(p, minor) {
		n.w.note("node changes", "%s runs %s with 1.%d %s", n.name, p.Short(), minor, n.f.Memory.Phase())
		n.w.checkChange(n, p, minor)
		n.fromBoot, n.since, n.bootEra = !n.settled || !n.started, time.Now(), n.w.era
	}
	n.last, n.minor, n.started = p, minor, true
	n.observeRun()

	if n.defect() == unitFails {
		return reasons.Fail(reasons.UnitFailed, "", errors.New("kubelet.service does not start"))
	}
	return nil
}

// defect returns what is wrong with the machine now.
func (n *simNode) defect() defect {
	if !n.started {
		return sound
	}

	c := n.last.gives[n.group]
	switch {
	case c.defect == badAtBoot && n.fromBoot:
		return unitFails
	case c.defect == badLater && time.Since(n.since) >= c.delay:
		return crashLoop
	case c.defect != sound && c.defect != badAtBoot && c.defect != badLater:
		return c.defect
	case c.era < n.w.era && (!n.w.bootsOnly || n.fromBoot && c.era < n.bootEra):
		return cutsOff
	}
	return sound
}

// works reports whether the machine's own components work.
func (n *simNode) works() bool {
	d := n.defect()
	serves := d == sound || d == sideFails || d == noPods && !n.fromBoot // what runs already survives a broken runtime
	return n.died.IsZero() && n.started && time.Since(n.since) >= 2*tick && serves
}

func (n *simNode) ready() bool { return n.works() && (n.w.apiWorks || n.role == "etcd") }

// Check implements Machine.
func (n *simNode) Check(context.Context) (all []readiness.Failure) {
	switch n.defect() {
	case unitFails:
		all = append(all, readiness.Failure{Component: "kubelet.service", Why: "exit status 1", Minor: true})
	case crashLoop:
		starts := 1 + int((time.Since(n.since)-n.last.gives[n.group].delay)/(15*time.Second))
		all = append(all, readiness.Failure{Component: "pod", Why: "unknown flag", Starts: starts})
	case noPods: // the probe takes longer than a node needs to settle
		found := time.Since(n.since) > 2*watch.SettleTime
		all = append(all, readiness.Failure{Component: readiness.ComponentRuntime, Why: "no such runtime", Unknown: !found, Certain: found})
	default:
	}
	if !n.ends.IsZero() {
		all = append(all, readiness.Failure{Component: readiness.ComponentNode, Why: "node is shutting down"})
	}

	if !n.ready() {
		component := readiness.ComponentNode
		if isServerRole(n.role) {
			component = "API server"
		}
		all = append(all, readiness.Failure{Component: component, Why: "no answer", Shared: true})
	}
	if n.sick || n.defect() == sideFails {
		starts := 1 + int(time.Since(n.since)/(15*time.Second))
		all = append(all, readiness.Failure{Component: "pod side", Why: "it exits", Extra: true, Starts: starts})
	}
	return all
}

// Prepare implements Machine.
func (n *simNode) Prepare(_ context.Context, id string) (follower.Change, error) {
	p := n.w.find(id)
	minor, err := n.plan(p)
	if err != nil || !n.w.storeWorks() {
		return follower.Change{}, errors.Join(err, errOutage)
	}

	change := follower.Change{Rollout: p.rollout, Limit: trialLimit}
	if n.last.manual() {
		change.Rollout.Mode = n.last.rollout.Mode
	}
	if n.changes(p, minor) && !n.skipsTurn(p) {
		change.What, change.Drain = "kubelet.service", minor != n.minor
		change.Touches, change.Ahead = []string{"pod", "pod side"}, isWorker(n) && minor < p.minor
	}
	return change, nil
}

// Apply implements Machine.
func (n *simNode) Apply(_ context.Context, id string, back bool) error {
	p := n.w.find(id)
	minor, err := n.plan(p)
	switch {
	case back && err != nil:
		return err
	case back && !n.sameServices(p):
		return follower.ErrRestart
	case !back && (err != nil || !n.w.storeWorks() || !n.f.InTurn() && n.changes(p, minor) && !n.skipsTurn(p)):
		return errors.Join(err, follower.ErrUnchanged)
	}

	n.observeApply(p, back)
	if err := errors.Join(n.run(p, minor), n.blamesBookkeeping(back)); err != nil || n.sameServices(p) {
		return err
	}
	return follower.ErrRestart
}
