package etcd

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Confirm waits until the member is healthy or ctx ends, then updates the record: a new cluster becomes running, so that it is never
// created again, and a learner is promoted, unless Reconciler.Promotion leaves that to Watch.
// It reports whether it changed anything. If so, the caller applies the plan again, which
// removes the state "new" from etcd's configuration. If the member must not keep running, Confirm stops it and returns an error, and
// Prepare decides again.
func (r *Reconciler) Confirm(ctx context.Context, member plan.Etcd) (changed bool, err error) {
	ctx, end := r.withGuard(ctx, member)
	defer end()
	if err := r.waitHealthy(ctx, member); err != nil {
		return false, err
	}
	for {
		more, err := r.confirm(ctx, member)
		changed = changed || more
		switch {
		case errors.Is(err, store.ErrConflict):
			continue
		case errors.Is(err, errAgain):
			if err := r.wait(ctx, member.Name, Action{Why: err.Error(), Hint: "read etcd's log on the leader's node"}); err != nil {
				return changed, err
			}
		case err != nil || !more:
			return changed, err
		}
	}
}

// confirm takes one step and reports whether another may be needed.
func (r *Reconciler) confirm(ctx context.Context, member plan.Etcd) (more bool, err error) {
	found, err := r.Disk.Inspect(ctx, member)
	if err != nil {
		return false, fmt.Errorf("etcd %s: %w", member.Name, err)
	}
	marker := found.Marker
	record, was, err := ReadLineage(ctx, r.Records, member.Name)
	if err != nil && marker != nil && !marker.Fresh {
		r.Logger.Warn("the lineage cannot be read; etcd keeps running", "etcd", member.Name, "error", err)
		return false, nil
	}
	if err != nil {
		return false, again("the lineage cannot be read: %v", err)
	}
	if marker == nil || marker.UID != record.UID || marker.Generation != record.Generation || record.IsCopyIn(r.Store) {
		return false, nil // the next Prepare deals with it
	}
	mine := record.Named(marker.Member)
	switch {
	case mine == nil || mine.Instance != r.Instance:
		return false, nil
	case record.State != Running:
		next := record.clone()
		next.State, next.Former, next.FormerGeneration = Running, nil, 0
		return true, r.swap(ctx, member.Name, next, was)
	case marker.Fresh:
		done := *marker
		done.Fresh = false
		return true, r.Disk.Mark(ctx, member, done)
	case mine.Learner:
		if postponed, err := r.postpones(ctx, member, record, was); postponed {
			return false, err
		}
		return true, r.promote(ctx, member, record, was, *mine)
	case record.Change != nil && record.Change.Kind != Remove && record.Change.Instance == r.Instance && record.Change.Member == mine.Name:
		next := record.clone() // this node's own change is complete
		next.Change = nil
		return true, r.swap(ctx, member.Name, next, was)
	case r.unnamed(record):
		return false, r.swap(ctx, member.Name, record.clone(), was)
	}
	return false, nil
}

// promote makes this node's learner a voter. It records the intent, calls etcd, then records the result.
func (r *Reconciler) promote(ctx context.Context, member plan.Etcd, record *Lineage, was store.Version, mine Member) error {
	change := record.Change
	if change == nil || change.Instance == r.Instance && change.Kind == Add {
		next := record.clone()
		next.Change = &Change{Kind: Promote, Member: mine.Name, Instance: r.Instance}
		return r.swap(ctx, member.Name, next, was)
	}
	if change.Instance != r.Instance || change.Kind != Promote || change.Member != mine.Name {
		return again("%s is about to %s %s", change.Instance, change.Kind, change.Member)
	}
	c, err := r.dialChanger(ctx, member, Facts{Record: record}, was)
	if err != nil {
		return err
	}
	defer c.cluster.Close()
	there := c.inView(mine)
	if there == nil {
		return again("%s is no longer a member", mine.Name)
	}
	if there.Learner {
		switch err := c.cluster.Promote(ctx, there.ID); {
		case errors.Is(err, peers.ErrNotReady):
			return again("%s has not caught up with the leader", mine.Name)
		case err != nil && !errors.Is(err, peers.ErrNotLearner):
			return again("promoting %s: %v", mine.Name, err)
		}
	}
	return c.end(ctx, func(next *Lineage) {
		own := next.Named(mine.Name)
		own.Learner, own.ID = false, strconv.FormatUint(there.ID, 16)
	})
}
