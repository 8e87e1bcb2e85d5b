package rollout

import (
	"context"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/readiness"
	"rekindle/agent/reasons"
)

const (
	// maxStarts is how often the agent may start during a trial. More means that the publication makes it exit.
	maxStarts = 3
	// lookAgain is how often a node that does not come up looks for another publication.
	lookAgain = 15 * time.Second
	// defaultLimit is how long a boot may fail before any configuration has been read.
	defaultLimit = 5 * time.Minute

	componentBoot = "boot"
)

// boot is the state of the agent's start.
type boot struct {
	with     assets.Publication
	newest   string        // at the start: with rollout.mode restart, the node takes no other
	limit    time.Duration // how long it may fail
	judged   bool          // the node has not accepted the publication yet
	err      error         // of the last attempt
	certain  int           // consecutive attempts that failed for a cause in the publication
	nextLook time.Time
}

// failures describes a boot that has not applied its plan yet.
func (b *boot) failures(up bool) []readiness.Failure {
	if up || b.err == nil {
		return nil
	}
	return []readiness.Failure{{Component: componentBoot, Why: reasons.Message(b.err), Shared: b.certain == 0, Starts: b.certain}}
}

// Loaded is a publication as a booting agent has read it.
type Loaded struct {
	assets.Publication
	Config         *config.Config // for this node
	Instance       string
	Server         bool
	NewestIsManual bool // the store's newest publication sets rollout.mode to restart
}

// Boot finds the publication for one boot attempt, which is the one that it has passed to load last. The choice depends on the node's
// kind and on rollout.mode, which a publication may set, so Boot adds what it learns to self and chooses again.
func (f *Follower) Boot(ctx context.Context, v View, self *Self, load func(id string) (Loaded, error)) error {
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
func (f *Follower) Choose(ctx context.Context, v View, self Self) string {
	f.mu.Lock()
	defer f.mu.Unlock()

	if t := f.Memory.Trial; !f.boot.judged && f.Memory.phase() == PhaseTrying {
		t.Starts++
		if t.Starts > maxStarts {
			_ = f.fail(ctx, "the agent keeps exiting", false) // no restart is needed, since nothing has been chosen yet
		}
	}
	f.view, f.self, f.returned = v, self, true
	f.boot.judged, f.boot.newest, f.boot.with = true, v.Newest.ID, assets.Publication{ID: choose(f.Memory, v, self)}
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
	if f.Memory.phase() == PhaseTrying { // the agent's services are down meanwhile
		return f.fail(ctx, reasons.Message(err), isCertain(err))
	}
	if f.boot.with.ID == "" {
		return nil
	}

	f.failures = f.boot.failures(false)
	_, err = f.judge(ctx)
	return err
}

// Switches returns how often this boot has changed to another publication.
func (f *Follower) Switches() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Memory.Switches
}

// judgeBoot accepts the publication with which the node has come up, or changes to another one. A server needs only etcd and its API
// server. Anything else is not worth the risk to them, and can be mended in a turn.
func (f *Follower) judgeBoot(ctx context.Context) error {
	m, with := &f.Memory, f.boot.with
	if f.up.Load() {
		f.boot.err = nil
	}
	failures := essential(f.failures)
	if f.self.Server {
		failures = slices.DeleteFunc(failures, func(f readiness.Failure) bool { return f.Extra || f.Component == readiness.ComponentNode })
	}
	resumed := f.self.Running && with.ID == m.Kept.ID || with.ID == ""
	if f.up.Load() && (len(failures) == 0 || resumed) {
		f.accept(ctx)
		return nil
	}

	limit := f.boot.limit
	if limit == 0 {
		limit = defaultLimit
	}
	found := f.health.judge(failures, limit*time.Duration(1+m.Switches/2)) // a slow boot gets its time in the end
	// A new node that cannot reach the cluster may need another publication for that. No publication brings a lost quorum back, though,
	// and a machine that runs already has something to lose.
	outage := found == doubtful && f.boot.err == nil && (f.self.Running || strings.HasPrefix(failures[0].Component, readiness.ComponentEtcd))
	if found == pending || found == healthy || outage || time.Now().Before(f.boot.nextLook) {
		return nil
	}

	f.boot.nextLook = time.Now().Add(lookAgain)
	if f.boot.err == nil { // otherwise the next attempt reads the store anyway
		f.Notify(true)
		f.look(ctx)
	}
	m.Failed = append(slices.DeleteFunc(m.Failed, func(id string) bool { return id == with.ID }), with.ID)
	m.Failed = m.Failed[max(0, len(m.Failed)-maxListed):]
	next := choose(*m, f.view, f.self)
	if next == with.ID || next == "" {
		return nil
	}

	f.Logger.Error("this node does not come up, and tries another publication", "publication", with.String(), "error", explain(failures))
	m.Switches++
	f.save(ctx)
	return ErrRestart
}

// accept ends the boot.
func (f *Follower) accept(ctx context.Context) {
	m, with := &f.Memory, f.boot.with
	if !f.self.Running {
		m.Booted = with.Short()
	}
	if t := m.Trial; t != nil && with.ID != m.Kept.ID {
		t.Phase = PhaseReturned
		if t.ID == with.ID && t.Why == "" { // a refusal stays: the record may not have it yet
			m.Trial = nil
		}
	}
	m.Kept, m.Failed, m.Switches = with, nil, 0
	f.boot.judged, f.health, f.unsettled = false, watch{}, true
	f.save(ctx)
}
