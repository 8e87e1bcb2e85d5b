package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/versions"
)

// ErrCutOff is part of a boot's error if the node reaches AWS with other settings, but not with the publication's. So the cause
// is no outage.
var ErrCutOff = errors.New("the publication's settings cut this node off from AWS")

// hold is what may keep a booting node from a publication that is not stable.
type hold struct {
	rollout config.Rollout
	oneWay  string // a change that cannot be undone
}

// why says what holds the publication now, or returns "".
func (h hold) why() string {
	switch {
	case h.oneWay != "":
		return "it has " + h.oneWay + ", which cannot be undone: publish the correction without that, or with rollout.mode restart"
	case !h.rollout.Open(time.Now()):
		return record.WindowText(h.rollout.Window) + ": publish the correction without rollout.window"
	}
	return ""
}

// noteHolds records what may keep the booting node from a publication whose configuration it has read.
func (f *Follower) noteHolds(id string, c *config.Config, self *choice.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()

	r, h := f.view.Record, hold{rollout: c.Rollout}
	if self.Server {
		h.oneWay = r.Running.OneWay(c)
	}
	if stable := r.Roles[self.Role].Storage; stable != "" && stable != versions.StorageOf(c) {
		h.oneWay = "other etcd servers or keys for Secrets"
		f.boot.elsewhere = append(f.boot.elsewhere, id)
	}
	if !self.Manual { // in manual mode, the operator has chosen the moment
		f.boot.held[id] = h
	}
	if record.Short(id) == r.StableOf(self.Kind()) {
		self.Outdated = r.Running.HasLeft(c.Kubernetes.Version)
	}
	f.boot.soak = c.Rollout.Soak
}

// selfWithHolds returns the node's description, with the publications that are held now.
func (f *Follower) selfWithHolds() choice.Node {
	self := f.self
	self.Elsewhere = f.boot.elsewhere
	for id, h := range f.boot.held {
		if h.why() != "" {
			self.Held = append(self.Held, id)
		}
	}
	return self
}

// Fallbacks returns the IDs of the other publications that a booting node may try, and has not tried yet.
func (f *Follower) Fallbacks() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return except(choice.All(f.Memory, f.view, f.selfWithHolds()), union(f.Memory.Failed, []string{f.boot.with.ID}))
}

// tryAnother returns ErrRestart if a node that does not come up is to boot another publication.
func (f *Follower) tryAnother(ctx context.Context, failures []readiness.Failure, found watch.Finding) error {
	m, with := &f.Memory, f.boot.with
	// No publication restores a lost quorum, and a machine that runs already has pods to lose.
	mustWait := f.boot.err == nil && (f.self.Running || strings.HasPrefix(failures[0].Component, readiness.ComponentEtcd))
	if found == watch.Unclear && mustWait || time.Now().Before(f.boot.nextLook) {
		return nil
	}
	f.boot.nextLook = time.Now().Add(lookAgain)
	if f.boot.err == nil { // otherwise the next attempt reads the store anyway
		f.Notify(true)
		f.look(ctx)
	}

	all := choice.All(*m, f.view, f.selfWithHolds())
	if found == watch.Broken {
		why := fmt.Sprintf("%s could not boot publication %s: %s", cmp.Or(f.Instance, "a node"), with.Short(), watch.Explain(failures))
		refusal := record.NodeRefusal{Publication: with.Short(), Why: why}
		m.AtFault = memory.WithRejections(m.AtFault, memory.Rejection{NodeRefusal: refusal, Boot: true, Local: f.failsLocally(why)})
	}
	failed := append(slices.DeleteFunc(slices.Clone(m.Failed), func(id string) bool { return id == with.ID }), with.ID)
	m.Failed = record.Last(failed, record.MaxListed)
	m.Outage = found == watch.Unclear

	if next := choice.Best(*m, f.view, f.selfWithHolds()); next == with.ID || next == "" {
		f.boot.waits = f.explainWait(all)
		return nil
	}
	f.Logger.Error("this node does not come up, and tries another publication",
		"publication", with.String(), "error", watch.Explain(failures))
	m.Switches++
	f.save(ctx)
	return ErrRestart
}

// explainWait says why a node that does not come up leaves the newest publication alone, or returns "".
func (f *Follower) explainWait(ids []string) string {
	newest := f.view.Newest
	var why string
	switch {
	case newest.ID == "" || newest.ID == f.boot.with.ID:
		return ""
	case !f.view.Record.Paused.IsZero():
		why = record.PausedText
	case f.boot.held[newest.ID].why() != "":
		why = f.boot.held[newest.ID].why()
	case !slices.Contains(ids, newest.ID):
		why = "it is refused: publish a correction, or run `rekindle rollout retry`"
	case f.self.Server:
		why = "the cause may be an outage; if that publication mends it, run `rekindle rollout retry`"
	default:
		why = record.ServersFirstText
	}
	return "this node does not try publication " + newest.String() + ": " + why
}
