package etcd

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Retire removes a foreign member for an operator, as one more change of membership. The Reconciler's Instance is ByOperator. If ctx
// ends after the change is recorded, a second call completes it, or else the masters do after ten minutes.
func (r *Reconciler) Retire(ctx context.Context, cluster, name string) error {
	return r.removeAll(ctx, cluster, func(record *Lineage) (*Member, error) {
		m := record.Named(name)
		switch {
		case m == nil:
			return nil, nil
		case m.IsOurs():
			return nil, fmt.Errorf("%s belongs to one of this cluster's own masters: terminate %s instead", name, m.Instance)
		case record.Move == Returned:
			return nil, errors.New("the cluster has gone back to its old masters")
		case find(record.Members, func(m Member) bool { return m.IsOurs() && !m.Learner && m.Lost == "" }) == nil:
			return nil, errors.New("none of the new masters votes in etcd yet: launch them first")
		}
		return m, nil
	})
}

// GoBack ends a move: no master joins any more, and the members of all of them are removed. It can be repeated like Retire.
func (r *Reconciler) GoBack(ctx context.Context, cluster string) error {
	if err := r.BeginGoingBack(ctx, cluster); err != nil {
		return err
	}

	return r.removeAll(ctx, cluster, func(record *Lineage) (*Member, error) {
		if record.Move != Returned {
			return nil, errors.New("another move has begun meanwhile")
		}
		return find(record.Members, func(m Member) bool { return m.IsOurs() || !m.IsForeign() && m.Learner }), nil
	})
}

// BeginGoingBack is the first step of GoBack. The masters step aside when they see it.
func (r *Reconciler) BeginGoingBack(ctx context.Context, cluster string) error {
	for {
		err := r.closeToMasters(ctx, cluster)
		if !isTransient(err) || r.pause(ctx, pollEvery) != nil {
			return err
		}
	}
}

// ErrNoWayBack means that no foreign member would remain.
var ErrNoWayBack = errors.New("no member of the old masters is left, or the last one is being retired")

// CanGoBack reports whether a foreign voter remains after the change in progress.
func (l *Lineage) CanGoBack() bool {
	stays := func(m Member) bool { return m.IsForeign() && !m.Learner && m.Lost == "" && !l.Change.removes(m.Name) }
	return l.State == Running && find(l.Members, stays) != nil
}

func (r *Reconciler) closeToMasters(ctx context.Context, cluster string) error {
	record, was, err := r.readRunning(ctx, cluster)
	switch {
	case err != nil, record.Move == Returned:
		return err
	case !record.CanGoBack():
		return ErrNoWayBack
	}

	record.Move = Returned
	return r.swap(ctx, cluster, record, was)
}

func (r *Reconciler) readRunning(ctx context.Context, cluster string) (*Lineage, store.Version, error) {
	record, was, err := ReadLineage(ctx, r.Records, cluster)
	switch {
	case errors.Is(err, store.ErrAbsent):
		return nil, "", fmt.Errorf("lineage: %w", err)
	case err != nil:
		return nil, "", again("the lineage cannot be read: %v", err)
	case record.IsCopyIn(r.Store), record.MovedTo != "":
		return nil, "", fmt.Errorf("the cluster runs on the store %s", record.Home())
	case record.State != Running:
		return nil, "", fmt.Errorf("the cluster is %s: wait until it runs", record.State)
	}
	return record, was, nil
}

// removeAll removes the members that next picks, one at a time, until it picks none.
func (r *Reconciler) removeAll(ctx context.Context, cluster string, next func(*Lineage) (*Member, error)) error {
	for {
		done, err := r.removeStep(ctx, cluster, next)
		switch {
		case done:
			return nil
		case err == nil:
		case !isTransient(err), r.pause(ctx, pollEvery) != nil:
			return err
		}
	}
}

func isTransient(err error) bool {
	return errors.Is(err, errAgain) || errors.Is(err, store.ErrConflict)
}

// removeStep makes one compare-and-swap or one change in etcd.
func (r *Reconciler) removeStep(ctx context.Context, cluster string, next func(*Lineage) (*Member, error)) (done bool, err error) {
	record, was, err := r.readRunning(ctx, cluster)
	if err != nil {
		return false, err
	}
	resumes := record.Change != nil && record.Change.Instance == r.Instance
	target, err := next(record)
	if !resumes && (err != nil || target == nil) {
		return err == nil, err
	}

	// A master that was joining when the cluster went back never completes its change.
	facts := Facts{Self: r.Instance, Record: record, Stuck: record.Move == Returned}
	c, err := r.dialChanger(ctx, plan.Etcd{Name: cluster}, facts, was)
	if err != nil {
		return false, err
	}
	defer c.cluster.Close()

	switch missing := c.unlisted(); {
	case len(missing) > 0:
		return false, c.recordUnlisted(ctx, missing)
	case resumes:
		return false, c.finish(ctx)
	case record.Change != nil:
		return false, c.takeOver(ctx)
	}
	return false, c.begin(ctx, Change{Kind: Remove, Member: target.Name}, nil)
}
