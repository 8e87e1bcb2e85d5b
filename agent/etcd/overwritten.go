package etcd

import (
	"context"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Overwritten is the last record that was written in this store, before a replication copied another store's over it. S3 replicates only
// into versioned buckets, so it is still there.
type Overwritten struct {
	Record  *Lineage // nil: there is none
	Unknown error
}

// cameInto reports whether the record was written in another store than the named one. So was a fence that names it.
func (l *Lineage) cameInto(name string) bool {
	return l.IsCopyIn(name) || l.MovedTo != "" && l.MovedTo == name
}

// succeeds reports whether the record is of the cluster that has failed over from the store of old, and has not moved on.
func (l *Lineage) succeeds(old *Lineage) bool {
	if l.Origin == nil || l.MovedTo != "" {
		return false
	}
	fromThere := old.Store == "" || old.Store == l.Origin.Store
	return fromThere && l.UID == old.Unfenced().UID && l.Generation >= old.Generation
}

// overwritten searches the record's earlier versions. It skips only those that certainly came from another store, so that it never
// returns an older record than the last one.
func (r *Reconciler) overwritten(ctx context.Context, cluster string) *Overwritten {
	history, versioned := r.Records.(store.History)
	if !versioned {
		return new(Overwritten)
	}

	for data, err := range history.Earlier(ctx, storekey.Lineage(cluster)) {
		if err != nil {
			return &Overwritten{Unknown: err}
		}
		record, err := ParseLineage(data)
		if err != nil || !record.cameInto(r.Store) {
			return &Overwritten{Record: record, Unknown: err}
		}
		if record.MovedTo != "" && record.MovedTo != r.Store { // perhaps this store's own fence, written on a copied record
			break
		}
	}
	return new(Overwritten)
}

// putBack writes the overwritten record again. Its holder stays, so work in progress goes on.
func (r *Reconciler) putBack(ctx context.Context, cluster string, facts Facts, was store.Version) error {
	r.Logger.Warn("putting the lineage back: the old store is still replicated into this one", "etcd", cluster, "hint", hintReplicated)
	return SwapLineage(ctx, r.Records, r.Logger, cluster, facts.Overwritten.Record.clone(), was)
}
