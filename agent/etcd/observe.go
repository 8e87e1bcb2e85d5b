package etcd

import (
	"context"
	"errors"
	"sync"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// How long a condition must last, by this node's clock, before the agent acts on it.
const (
	stuckAfter      = 10 * time.Minute // a membership change without progress
	leaderlessAfter = 30 * time.Second // a member without a leader; long enough for many elections
	// volumesWithin is how long survivors wait for the volumes of instances that are gone. A higher value prolongs the outage if no
	// volume returns. A lower value loses writes that only those volumes hold, if a group is slow to launch instances.
	volumesWithin = 5 * time.Minute
)

// observe gathers the facts that every decision needs. It only fails on local errors; a store error goes into Facts.RecordUnknown.
func (r *Reconciler) observe(ctx context.Context, member plan.Etcd) (Facts, store.Version, error) {
	facts := Facts{Self: r.Instance}
	var err error
	if facts.Found, err = r.Disk.Inspect(ctx, member); err != nil {
		return facts, "", err
	}
	if facts.Reported, err = r.Reports.Has(member); err != nil {
		return facts, "", err
	}
	record, version, err := ReadLineage(ctx, r.Records, member.Name)
	if errors.Is(err, store.ErrAbsent) {
		err = nil
	}
	facts.Record, facts.RecordUnknown = record, err
	leads := facts.Found.State != datadir.Busy || r.HasLeader == nil || r.HasLeader(ctx, member)

	if err == nil {
		facts.Stuck = r.stuck(member.Name, record, version)
	}
	r.memory().of(member.Name, func(w *clusterMemory) {
		switch {
		case leads:
			w.leaderless = time.Time{}
		case w.leaderless.IsZero():
			w.leaderless = time.Now()
		}
		facts.Leaderless = !leads && time.Since(w.leaderless) >= leaderlessAfter
	})
	return facts, version, nil
}

// trace checks whether the cluster ever existed: the store has, or once had, its record or a backup.
func (r *Reconciler) trace(ctx context.Context, member plan.Etcd) *Trace {
	prefixes := []string{Key(member.Name), backup.Prefix(member.Name)}
	answers := make([]Trace, len(prefixes))
	var all sync.WaitGroup
	for i, prefix := range prefixes {
		all.Go(func() { answers[i].Found, answers[i].Unknown = r.Query.Trace(ctx, prefix) })
	}
	all.Wait()
	for _, answer := range answers {
		if answer.Unknown != nil || answer.Found {
			return &answer
		}
	}
	return new(Trace)
}

// dial connects to the members in the record, except lost members and this instance's own, which is not running.
func (r *Reconciler) dial(ctx context.Context, member plan.Etcd, record *Lineage) (peers.Cluster, error) {
	var endpoints []peers.Endpoint
	for _, m := range record.Members {
		if m.Instance != r.Instance && m.Lost == "" && m.ClientURL != "" {
			endpoints = append(endpoints, m.Endpoint())
		}
	}
	if len(endpoints) == 0 {
		return nil, peers.ErrNotDefined
	}
	return r.Query.Dial(ctx, member, endpoints)
}

// listAttempts is the number of attempts to list the backups. After that the node decides without them, and may start from an older disk.
const listAttempts = 4

// backups lists the backups, with retries. The record was just read from the store, so a failure is probably transient.
func (r *Reconciler) backups(ctx context.Context, cluster string) *Backups {
	for n := 1; ; n++ {
		entries, err := r.Query.Backups(ctx, cluster)
		if err == nil || n == listAttempts || r.pause(ctx, time.Second) != nil {
			return &Backups{Entries: entries, Unknown: err}
		}
	}
}

func (r *Reconciler) instances(ctx context.Context, cluster string, record *Lineage) *Instances {
	states, err := r.Query.Instances(ctx, record.Instances())
	if err != nil {
		return &Instances{Unknown: err}
	}
	r.resetGoneTimers(cluster, record, states)
	states.Recent = map[string]bool{}
	for _, m := range record.Members {
		states.Recent[m.Instance] = states.Gone[m.Instance] && r.goneFor(cluster, m) < volumesWithin
	}
	return &states
}
