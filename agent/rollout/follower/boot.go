package follower

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/reasons"
)

const (
	// MaxStarts is how often the agent may start during a trial. More means that the publication makes it exit.
	MaxStarts = 3
	// lookAgain is how often a node that does not come up looks for another publication.
	lookAgain = 15 * time.Second
	// defaultLimit is how long a boot may fail before any configuration has been read.
	defaultLimit = 5 * time.Minute

	componentBoot = "boot"
)

// boot is the state of the agent's start.
type boot struct {
	with     assets.Publication
	newest   string        // the newest at the start; with rollout.mode restart, the node takes no other
	limit    time.Duration // how long the boot may fail
	underway bool          // the node has not accepted the publication yet
	err      error         // of the last attempt
	certain  int           // consecutive attempts that failed for a cause in the publication
	nextLook time.Time

	soak      time.Duration
	held      map[string]hold // by ID
	elsewhere []string        // see choice.Node
	waits     string          // why the node tries no other publication
}

// failures describes a boot that has not applied its plan yet.
func (b *boot) failures(up bool) []readiness.Failure {
	if up || b.err == nil {
		return nil
	}
	cutOff := errors.Is(b.err, ErrCutOff)
	return []readiness.Failure{{Component: componentBoot, Why: reasons.Message(b.err), Shared: b.certain == 0 && !cutOff,
		Starts: b.certain, Certain: cutOff}}
}

// Loaded is a publication as a booting agent has read it.
type Loaded struct {
	assets.Publication
	Config         *config.Config // for this node
	Instance       string
	Server         bool
	NewestIsManual bool // the store's newest publication sets rollout.mode to restart
}

// Boot chooses the publication for one boot attempt. The last call of load has the result. The choice depends on the node's kind
// and on rollout.mode, which a publication may set. So Boot adds what it learns to self, and chooses again.
func (f *Follower) Boot(ctx context.Context, v record.View, self *choice.Node, load func(id string) (Loaded, error)) error {
	f.mu.Lock()
	f.boot.held, f.boot.elsewhere = map[string]hold{}, nil
	f.mu.Unlock()

	id := f.Choose(ctx, v, *self)
	for first := true; ; first = false {
		l, err := load(id)
		if err != nil {
			return err
		}
		if first {
			self.Role, self.Pool, self.Server = l.Config.Role, l.Config.Pool, l.Server
			self.Manual = self.Manual || l.Config.Rollout.Mode != config.RolloutAuto || l.NewestIsManual
		}

		f.noteHolds(id, l.Config, self)
		next := f.Choose(ctx, v, *self)
		if next == id {
			f.Loaded(l.Publication, l.Instance, l.Config.Timeouts.Unit)
			return nil
		}
		id = next
	}
}

// Choose returns the ID of the publication to boot, or "" if the node knows of none. The agent calls it for each attempt, and again when
// it has learned more about the node.
func (f *Follower) Choose(ctx context.Context, v record.View, self choice.Node) string {
	f.mu.Lock()
	defer f.mu.Unlock()

	if t := f.Memory.Trial; !f.boot.underway && f.Memory.Phase() == memory.PhaseTrying {
		t.Starts++
		if t.Starts > MaxStarts {
			_ = f.fail(ctx, "the agent keeps exiting", false) // no restart is needed, since nothing has been chosen yet
		}
	}
	f.view, f.self, f.returned = v, self, true
	f.boot.underway, f.boot.newest, f.boot.with = true, v.Newest.ID, assets.Publication{ID: choice.Best(f.Memory, v, f.selfWithHolds())}
	f.Memory.Knew = cmp.Or(f.Memory.Knew, v.Record.Heard, v.Record.Candidate().Short(), v.Newest.Short())
	if f.Memory.Trial != nil {
		f.save(ctx)
	}
	if v.Stale {
		f.owed = newsManifest | newsRecord
	}
	return f.boot.with.ID
}

// Loaded tells the Follower what the agent has loaded for this boot.
func (f *Follower) Loaded(p assets.Publication, instance string, limit time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.boot.with, f.boot.limit, f.Instance = p, limit, instance
}

// Up tells the Follower that the agent has applied its first plan.
func (f *Follower) Up() { f.up.Store(true) }

// BootFailed takes the error of a boot attempt. It returns ErrRestart if the next attempt is to use another publication.
func (f *Follower) BootFailed(ctx context.Context, err error) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.boot.err = err
	f.boot.certain++
	if !isCertain(err) {
		f.boot.certain = 0
	}
	if f.Memory.Phase() == memory.PhaseTrying { // the agent's services are down meanwhile
		return f.fail(ctx, reasons.Message(err), isCertain(err))
	}
	if f.boot.with.ID == "" {
		return nil
	}

	f.failures = f.boot.failures(false)
	_, err = f.judge(ctx)
	f.showStatus()
	return err
}

// Switches returns how often this boot has changed to another publication.
func (f *Follower) Switches() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Memory.Switches
}

// FallsBack reports whether this boot leaves a publication that has failed.
func (f *Follower) FallsBack() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Memory.Switches > 0 || f.Memory.Phase() == memory.PhaseReturning
}

// judgeBoot accepts the publication with which the node has come up, or changes to another publication. A server has come up when
// etcd and its API server work. It does not risk them for another component, which a turn can mend later.
func (f *Follower) judgeBoot(ctx context.Context) error {
	m, with := &f.Memory, f.boot.with
	if f.up.Load() {
		f.boot.err = nil
	}
	failures := watch.Essential(f.failures)
	if f.self.Server {
		failures = watch.Without(failures, readiness.ComponentNode, readiness.ComponentPod, readiness.ComponentService)
		failures = slices.DeleteFunc(failures, func(f readiness.Failure) bool { return f.Extra })
	}
	if f.self.Server && len(watch.Without(failures, readiness.ComponentRuntime)) == 0 {
		failures = nil
	}

	resumed := f.self.Running && with.ID == m.Kept.ID || with.ID == ""
	if f.up.Load() && (len(failures) == 0 || resumed) {
		f.accept(ctx)
		return nil
	}

	limit := cmp.Or(f.boot.limit, defaultLimit) * time.Duration(1+m.Switches/2) // a slow boot gets its time in the end
	if found := f.health.Judge(failures, limit); found == watch.Broken || found == watch.Unclear {
		return f.tryAnother(ctx, failures, found)
	}
	return nil
}

// accept ends the boot.
func (f *Follower) accept(ctx context.Context) {
	m, with := &f.Memory, f.boot.with
	if !f.self.Running {
		m.Booted = with.Short()
	}
	m.AtFault = slices.DeleteFunc(m.AtFault, func(r memory.Rejection) bool { return r.Local })
	m.Rejected = memory.WithoutRejection(memory.WithRejections(m.Rejected, m.AtFault...), with.ID)

	changed := with.ID != m.Accepted().ID
	if t := m.Trial; t != nil && changed {
		if t.Why == "" && (t.ID == with.ID || t.Phase == memory.PhasePassed) { // a refusal stays: the record may not have it yet
			m.Trial = nil
		}
		t.Phase = memory.PhaseReturned
	}
	m.Kept = with
	if changed {
		m.Earlier, m.Proof = nil, nil
	}
	if changed && with.ID != "" && !m.Refuses(with.ID) {
		f.putOnTrial(with)
	}

	f.endBoot()
	f.health, f.unsettled = watch.Watch{}, true
	f.save(ctx)
}

// putOnTrial treats a boot like a turn that has passed. The node has to prove a publication that is not stable for its kind, and
// can go back from it. It can also go back from a stable publication for as long as the other nodes can.
func (f *Follower) putOnTrial(p assets.Publication) {
	m, r := &f.Memory, f.view.Record
	entry := r.Kinds[f.self.Kind().String()]
	var ways []string
	for _, former := range entry.Former {
		if time.Now().Before(former.Until) {
			ways = append(ways, former.Publication)
		}
	}

	stable := r.StableOf(f.self.Kind())
	switch {
	case stable != "" && !f.isStable(p):
		m.Proof, ways = &memory.PendingProof{Proved: stable, Boot: true, Soak: watch.SettleTime}, append(ways, stable)
		if f.isFirst(p) {
			m.Proof.Soak = max(f.boot.soak, watch.SettleTime)
		}
		m.Proof.Until = time.Now().Add(m.Proof.Soak)
	case entry.Stable == "":
		m.Proof = &memory.PendingProof{Boot: true}
	}

	if slices.Contains(f.boot.elsewhere, p.ID) {
		return
	}

	minor := watch.Without(f.failures, watch.Components(watch.Essential(f.failures))...)
	for _, id := range ways {
		from := r.Find(id).Publication
		earlier := r.Position(p.Short()) < 0 || r.Later(p.Short(), id)
		if from.ID != "" && earlier && !m.Refuses(from.ID) {
			m.Earlier = append(m.Earlier, memory.Step{
				From:   from,
				Until:  time.Now().Add(record.WayBackFor),
				Limit:  cmp.Or(f.boot.limit, defaultLimit),
				Exempt: watch.Components(minor),
			})
		}
	}
	if len(m.Earlier) > 0 {
		m.Pop()
	}
}

// endBoot forgets the boot's attempts.
func (f *Follower) endBoot() {
	m := &f.Memory
	m.Failed, m.AtFault, m.Switches, m.Knew, m.Outage = nil, nil, 0, "", false
	f.boot.underway = false
}
