package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/network/podnet"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// arrivalRecord returns the record, without members, under which another cluster's data may come into the store. It follows a move that
// was given up with a new generation, so that its disks and backups do not count.
func (p StoreState) arrivalRecord() (*etcd.Lineage, error) {
	next := &etcd.Lineage{UID: etcd.NewUID(), State: etcd.Running, Holder: etcd.LastWriter{Instance: etcd.ByOperator}, Members: []etcd.Member{}}
	switch was := p.Record; {
	case p.Unknown != nil:
		return nil, fmt.Errorf("the lineage cannot be read, so there may be one: %w", p.Unknown)
	case was == nil && len(p.Backups.Entries) > 0:
		return nil, errors.New("the store has backups of a cluster: use an unused prefix, or `rekindle etcd adopt` to restore them")
	case was == nil, was.IsUnclaimed() && len(p.Backups.Entries) == 0:
	case p.isUnusedAdoption():
		return nil, errors.New("the store has adopted a living cluster: run `rekindle move back` first")
	case was.Move == "" || was.MovedTo != "":
		return nil, fmt.Errorf("the store has a cluster: %s; use an unused prefix", Title(was))
	default:
		for _, m := range was.Members {
			if m.IsOurs() {
				return nil, fmt.Errorf("%s is still a member: complete `rekindle move back` first", m.On())
			}
		}
		next.UID, next.Generation = was.UID, max(was.Generation, highestGeneration(p.Backups.Entries))
	}

	next.Generation++
	next.Token = etcd.ClusterToken(next.UID, next.Generation)
	return next, nil
}

// isUnusedAdoption reports whether the record names a living etcd that no master has joined.
func (p StoreState) isUnusedAdoption() bool {
	r := p.Record
	used := slices.ContainsFunc(r.Members, etcd.Member.IsOurs) || highestGeneration(p.Backups.Entries) >= r.Generation
	return r.Move == "" && r.CanGoBack() && !used
}

func highestGeneration(entries []backup.Entry) (highest int) {
	for _, e := range entries {
		highest = max(highest, e.Generation)
	}
	return highest
}

// Write creates the record, or replaces the one that p has read.
func (o *Operator) Write(ctx context.Context, p StoreState, record *etcd.Lineage) error {
	if p.Record == nil {
		return o.Create(ctx, record)
	}
	return o.Swap(ctx, record, p.Version)
}

// RecordArrival tells the masters that another tool has made the cluster. It has a pod network already, and the store's add-ons are meant
// for it, however old it is.
func RecordArrival(ctx context.Context, records store.Records) error {
	return errors.Join(podnet.LeaveToCluster(ctx, records), versions.MarkMovedIn(ctx, records))
}
