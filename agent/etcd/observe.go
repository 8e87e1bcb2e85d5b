package etcd

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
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
	facts := Facts{Self: r.Instance, Store: r.Store}
	var err error
	if facts.Found, err = r.Disk.Inspect(ctx, member); err != nil {
		return facts, "", err
	}
	if facts.Reported, err = r.Reports.Has(member); err != nil {
		return facts, "", err
	}
	if facts.Successor, err = r.successor(member.Name); err != nil {
		return facts, "", err
	}
	record, version, err := r.read(ctx, member.Name)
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

// isOnlyMaster reports whether the record of main is known to list no other instance.
func (r *Reconciler) isOnlyMaster(ctx context.Context) bool {
	main, _, err := ReadLineage(ctx, r.Records, "main")
	isOther := func(m Member) bool { return m.Instance != r.Instance }
	return err == nil && find(main.Members, isOther) == nil
}

// trace checks whether the cluster ever existed: the store has, or once had, its record or a backup.
func (r *Reconciler) trace(ctx context.Context, member plan.Etcd) *Trace {
	prefixes := []string{storekey.Lineage(member.Name), storekey.Backups(member.Name)}
	answers := make([]Trace, len(prefixes))
	var all sync.WaitGroup
	for i, prefix := range prefixes {
		all.Go(func() { answers[i].Found, answers[i].Unknown = r.Query.Trace(ctx, prefix) })
	}
	all.Wait()
	if answers[0].Found && answers[1] == (Trace{}) {
		answers[0].Awaited, _ = r.Query.Trace(ctx, AwaitedKey(member.Name)) // it only chooses the message
	}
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
		if m.Instance != r.Instance && m.Lost == "" && m.ClientURL != "" && m.Address != "" {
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
		r.memory().of(cluster, func(w *clusterMemory) { w.instances = nil })
		return &Instances{Unknown: err}
	}
	r.trustAbsences(ctx, cluster, &states)
	r.resetGoneTimers(cluster, record, states)
	states.Recent = map[string]bool{}
	for _, m := range record.Members {
		states.Recent[m.Instance] = states.Gone[m.Instance] && r.goneFor(cluster, m) < volumesWithin
	}
	r.memory().of(cluster, func(w *clusterMemory) { w.instances = &states })
	return &states
}

// overtaken reports whether the backups are ahead of the record only because the record has changed since it was read.
func (r *Reconciler) overtaken(ctx context.Context, cluster string, facts Facts) bool {
	if facts.Record == nil || !(&assessment{Facts: facts}).backupsAhead() {
		return false
	}
	now, _, err := ReadLineage(ctx, r.Records, cluster)
	return err == nil && now.Holder != facts.Record.Holder
}

// EC2 may not find an instance because it is new. An instance was launched before any record named it, so one in an old record is not new.
const (
	// quietAfter is that age. AWS refuses requests from a clock that is more than 15 minutes off, and the rest exceeds missingFor.
	quietAfter = 30 * time.Minute
	// absentFor is how long EC2 must not find such an instance, which gives gossip time to hear it.
	absentFor = 10 * time.Second
)

// trustAbsences counts the instances that EC2 does not find as gone, if the cluster has written nothing for quietAfter.
func (r *Reconciler) trustAbsences(ctx context.Context, cluster string, states *Instances) {
	absent := maps.Clone(states.Missing)
	maps.DeleteFunc(absent, func(_ string, missing time.Duration) bool { return missing < absentFor })
	if len(absent) == 0 || r.Query.Written == nil {
		return
	}

	written, err := r.Query.Written(ctx, cluster)
	if err != nil || written.IsZero() || time.Since(written) < quietAfter {
		return
	}
	for id := range absent {
		states.Gone[id] = true
		delete(states.Missing, id)
	}
}
