package maintenance

import (
	"context"
	"slices"

	"rekindle/agent/etcd"
	"rekindle/internal/sleep"
)

// Only the leader's node stores backups. So during a move, the masters take the leadership from a foreign member.
const (
	// foreignLeadsFor is how many checks in a row must find a foreign leader. Fewer shorten the time without backups, but could undo a
	// transfer that the other tool has made for a reason.
	foreignLeadsFor = 3
	// retakeAfter is how many checks a member waits after its own term. It may have stepped down because its instance ends.
	retakeAfter = 30
)

// takeOverFromForeigners makes this node's member the leader whenever a foreign one leads, until none is left or ctx ends.
func (c *Maintainer) takeOverFromForeigners(ctx context.Context) {
	for seen := 0; sleep.For(ctx, c.tuning.poll) == nil; {
		record, _, err := c.Reconciler.RecentLineage(ctx, c.Member.Name, fenceFor)
		if err != nil || record == nil {
			continue
		}
		if !record.HasForeign() { // a move begins before any master has a member
			return
		}

		seen, err = c.checkForeignLeader(ctx, record, seen)
		if err != nil && ctx.Err() == nil {
			c.Logger.Warn("a member of the old masters leads etcd, so there are no backups", "etcd", c.Member.Name, "error", err)
		}
	}
}

// checkForeignLeader takes and returns how often a foreign member was seen to lead.
func (c *Maintainer) checkForeignLeader(ctx context.Context, record *etcd.Lineage, seen int) (int, error) {
	mine := c.mine(record)
	if mine == nil || mine.Learner || record.State != etcd.Running || record.Move == etcd.Returned {
		return 0, nil
	}

	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	members, err := c.Dial(ctx, record.Endpoints())
	if err != nil {
		return 0, err
	}
	defer members.Close()

	leader := members.Leader(ctx)
	switch foreign := slices.ContainsFunc(record.Members, func(m etcd.Member) bool { return m.Name == leader && m.IsForeign() }); {
	case leader == mine.Name:
		return -retakeAfter, nil
	case !foreign:
		return min(seen+1, 0), nil
	case seen+1 < foreignLeadsFor:
		return seen + 1, nil
	}
	c.Logger.Info("taking the leadership from a member of the old masters", "etcd", c.Member.Name, "from", leader)
	return 0, members.Lead(ctx, mine.Name)
}
