package etcd

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Promotion says whether a learner becomes the second voter. Two voters depend on each other: without either, etcd stops.
type Promotion int

// The answers.
const (
	PromoteNow Promotion = iota
	Unproved             // not before its node works; after stuckAfter, another master removes the learner
	StandBy              // not before the voter leaves
)

// SoleVoterBeside returns the only voter of a running cluster in which an instance has a learner. Otherwise it returns nil.
func (l *Lineage) SoleVoterBeside(instance string) *Member {
	voters := slices.DeleteFunc(slices.Clone(l.Members), func(m Member) bool { return m.Learner })
	own := l.on(instance)
	if l.State != Running || own == nil || !own.Learner || len(voters) != 1 {
		return nil
	}
	return &voters[0]
}

// postpones reports whether this node's learner stays one for now. A learner that stands by renews its change, so that no other master
// takes that over.
func (r *Reconciler) postpones(ctx context.Context, member plan.Etcd, record *Lineage, was store.Version) (bool, error) {
	voter := record.SoleVoterBeside(r.Instance)
	begun := record.Change != nil && (record.Change.Kind != Add || record.Change.Instance != r.Instance)
	if voter == nil || begun || r.Promotion == nil {
		return false, nil
	}

	answer := r.Promotion(ctx, member, *voter)
	if answer == StandBy && r.unchangedFor(member.Name, was) > stuckAfter/3 {
		return true, r.swap(ctx, member.Name, record.clone(), was)
	}
	return answer != PromoteNow, nil
}

// unchangedFor returns how long this agent has seen a cluster's record at a version.
func (r *Reconciler) unchangedFor(cluster string, version store.Version) (age time.Duration) {
	r.memory().of(cluster, func(w *clusterMemory) {
		if w.version != version {
			w.version, w.since = version, time.Now()
		}
		age = time.Since(w.since)
	})
	return age
}
