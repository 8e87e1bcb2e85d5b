package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

// Origin is the store that a cluster was cloned from, or has failed over from.
type Origin struct {
	Store  string `json:"store"` // "" if its record did not name it
	Region string `json:"region,omitempty"`
	// Generation is the last one that ran there. The Nodes in its backups are not this cluster's.
	Generation int `json:"generation,omitempty"`
	// Unfenced is set while masters could still run on that store.
	Unfenced bool `json:"unfenced,omitempty"`
	// Clone is set if the cluster there goes on, and keeps its load balancers and volumes.
	Clone bool `json:"clone,omitempty"`
	// Prefix is the API server's etcd-prefix in the data from there; "" stands for /registry.
	Prefix string `json:"prefix,omitempty"`
}

// FailoverGap is what a failover adds to the generation. The old region may begin further generations, and their backups may still be
// replicated. They must never count as newer.
const FailoverGap = 1000

// FailedOverSince reports whether a failover lies between two generations.
func FailedOverSince(earlier, later int) bool { return later > earlier+FailoverGap/2 }

// IsCopyIn reports whether the record belongs to another store than the named one. A record without a name belongs to any.
func (l *Lineage) IsCopyIn(name string) bool { return l.Store != "" && name != "" && l.Store != name }

// Home returns the store on which the cluster runs, by this record.
func (l *Lineage) Home() string {
	if l.MovedTo != "" {
		return l.MovedTo
	}
	return l.Store
}

// Stored fences have this form, which also stops masters that do not read MovedTo. Another UID makes them stop etcd and keep their data,
// and a member that is never gone keeps them from restoring. Its pending addition keeps their leader from dropping it in the
// seconds before that stops.
const (
	fencedUID    = "moved-"
	fencedMember = "moved"
)

// Fenced returns the record that ends the cluster on its store, because it has failed over to another.
func (l *Lineage) Fenced(to string) *Lineage {
	next := l.Unfenced()
	next.UID, next.MovedTo = fencedUID+next.UID, to
	next.State, next.Change, next.Rollback = Running, &Change{Kind: Add, Member: fencedMember, Instance: unknownInstance}, nil
	next.Members = append(next.Members, Member{Name: fencedMember, Instance: unknownInstance, PeerURL: to})
	return next
}

// Unfenced returns a copy of the record with the UID and the members that it had before a fence.
func (l *Lineage) Unfenced() *Lineage {
	next := l.clone()
	if next.MovedTo != "" {
		next.UID, next.MovedTo, next.Change = strings.TrimPrefix(next.UID, fencedUID), "", nil
		next.drop(fencedMember)
	}
	return next
}

// FenceStore fences a cluster's record in its old store, unless that is done already. next is the record in the new store.
func FenceStore(ctx context.Context, old store.Records, logger *slog.Logger, cluster string, next *Lineage) error {
	for {
		record, was, err := ReadLineage(ctx, old, cluster)
		switch {
		case err != nil:
			return err
		case record.MovedTo == next.Store:
			return nil
		case record.Unfenced().UID != next.UID:
			return fmt.Errorf("it has the lineage %s of another cluster", record.UID)
		case record.MovedTo != "":
			return fmt.Errorf("the cluster has failed over from it to %s", record.MovedTo)
		case FailedOverSince(next.Generation, record.Generation):
			return errors.New("the cluster has failed over to it since")
		}

		if err := SwapLineage(ctx, old, logger, cluster, record.Fenced(next.Store), was); !errors.Is(err, store.ErrConflict) {
			return err
		}
	}
}

// CheckStore returns an error if a new node must not run on this store. It lets a boot stop before the node takes volumes or joins gossip.
func (r *Reconciler) CheckStore(ctx context.Context, cluster string) error {
	record, _ := r.Lineage(ctx, cluster)
	if record == nil { // the decision table deals with a record that cannot be read
		return nil
	}
	successor, err := r.successor(cluster)
	if err != nil {
		return err
	}

	facts := Facts{Self: r.Instance, Store: r.Store, Record: record, Successor: successor}
	if Decide(facts).Need == NeedOverwritten {
		facts.Overwritten = r.overwritten(ctx, cluster)
	}
	action := Decide(facts)
	aboutStores := slices.ContainsFunc(slices.Concat(afterFailover, otherStore), func(row Rule) bool { return row.Name == action.Row })
	if aboutStores && action.Verdict == Stop {
		return reasons.Fail(reasons.EtcdBlocked, action.Hint, fmt.Errorf("etcd %s: %s", cluster, action.Why))
	}
	return nil
}

// unnamed reports whether this node should write the store's name into a record at rest.
func (r *Reconciler) unnamed(record *Lineage) bool {
	return record.Store == "" && r.Store != "" && record.Change == nil
}
