package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// ErrLastMember means that a member cannot leave, because no other voter would remain.
var ErrLastMember = errors.New("no other voter would remain")

// ErrUnattended means that a member does not leave yet. The only other voter would go on alone, and no agent would store its writes.
var ErrUnattended = errors.New("the agent of the only other voter is silent: start it, or terminate its instance")

// Leave takes this node's member out of the running cluster, before its group ends the instance (docs/reference/lineage.md, rule 16). Members that
// leave together do so one at a time, so the rest always has a quorum. The node then neither joins nor restores until Memory.Stay is
// called. If ctx ends first, the member counts until its instance is gone.
//
// stepDown runs just before each attempt at the removal, because a member that left earlier may have made this one the leader. The removal
// goes through the other members, which cannot ask it to step down.
func (r *Reconciler) Leave(ctx context.Context, member plan.Etcd, stepDown func()) error {
	var last error
	for {
		left, err := r.leaveStep(ctx, member, stepDown)
		if ctx.Err() == nil || last == nil { // otherwise the step was cut short, and the one before knows the cause
			last = err
		}
		switch {
		case left, errors.Is(err, ErrLastMember):
			return err
		case err == nil:
		case r.pause(ctx, pollEvery) != nil:
			return last
		}
	}
}

// leaveStep makes one compare-and-swap or one change in etcd.
func (r *Reconciler) leaveStep(ctx context.Context, member plan.Etcd, stepDown func()) (left bool, err error) {
	record, was, err := ReadLineage(ctx, r.Records, member.Name)
	switch {
	case errors.Is(err, store.ErrAbsent):
		return true, nil
	case err != nil:
		return false, err
	case record.IsCopyIn(r.Store), record.MovedTo != "", record.on(r.Instance) == nil:
		return true, nil
	case record.State != Running, record.RollingBack():
		return false, again("a new generation is about to begin")
	}

	own := record.on(r.Instance)
	if !slices.ContainsFunc(record.Members, func(m Member) bool { return m.Name != own.Name && !m.Learner }) {
		return false, ErrLastMember
	}
	facts := Facts{Self: r.Instance, Record: record, Stuck: r.stuck(member.Name, record, was)}
	c, err := r.dialChanger(ctx, member, facts, was)
	if err != nil {
		return false, err
	}
	defer c.cluster.Close()
	return false, c.leave(ctx, *own, stepDown)
}

func (c *changer) leave(ctx context.Context, own Member, stepDown func()) error {
	if missing := c.unlisted(); len(missing) > 0 {
		return c.recordUnlisted(ctx, missing)
	}

	record := c.facts.Record
	switch change := record.Change; {
	case change == nil:
	case change.Instance != c.Instance:
		return c.takeOver(ctx)
	case change.Kind == Remove:
		if change.removes(own.Name) && c.inView(own) != nil {
			stepDown()
		}
		return c.finish(ctx)
	case change.Kind == Add: // it may be a learner that stands by
		c.memory().HoldBack()
		return c.resolve(ctx)
	default:
		return again("this member is still joining")
	}

	// A member that is gone counts towards the quorum, so the rest might have none without this one.
	if gone := find(record.Members, func(m Member) bool { return m.Name != own.Name && c.gone(ctx, m) }); gone != nil {
		return c.begin(ctx, Change{Kind: Remove, Member: gone.Name}, nil)
	}
	others := slices.DeleteFunc(slices.Clone(record.Members), func(m Member) bool { return m.Name == own.Name || m.Learner })
	leavesOneAlone := len(others) == 1 && !others[0].IsForeign()
	if leavesOneAlone && !c.NoBackups && !c.isAttended(ctx, others[0]) {
		return fmt.Errorf("%s: %w", others[0].Instance, ErrUnattended)
	}
	c.memory().HoldBack()
	return c.begin(ctx, Change{Kind: Remove, Member: own.Name}, nil)
}

// isAttended reports whether a member's agent shows itself: in gossip, or in a roll call. A member can outlive its agent.
func (c *changer) isAttended(ctx context.Context, m Member) bool {
	if alive, _ := c.memory().liveness(m.Instance); alive {
		return true
	}
	listed := c.inView(m)
	return listed != nil && c.cluster.Attended(ctx, listed.ID)
}

// HoldBack keeps a node whose instance is about to end from joining or restoring a cluster.
func (m *Memory) HoldBack() { m.leaving.Store(true) }

// Stay lets it do so again, because its instance goes on.
func (m *Memory) Stay() { m.leaving.Store(false) }

// heldBack reports whether a verdict would make a node a member while it is held back.
func (r *Reconciler) heldBack(verdict Verdict) bool {
	return r.memory().leaving.Load() && (verdict == Join || verdict == Restore)
}
