package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// replacedWithin is how long a dead voter, out of three or five, stays a member if no replacement joins and removes it. After that the
// group is assumed to have shrunk, and the dead voter must stop counting towards the quorum.
const replacedWithin = 10 * time.Minute

// Reap reconciles the record with etcd's member list, one step per call. It resolves changes whose instance is gone, records manually
// added members, drops entries that etcd no longer has, and removes dead members. The leader's node calls it periodically. It returns a
// description of what it did.
func (r *Reconciler) Reap(ctx context.Context, member plan.Etcd, cluster peers.Cluster) (did string, err error) {
	record, was, err := ReadLineage(ctx, r.Records, member.Name)
	if err != nil || record.State != Running || record.IsCopyIn(r.Store) || record.MovedTo != "" {
		return "", err
	}
	view, err := cluster.View(ctx)
	if err != nil {
		return "", err
	}
	facts := Facts{Self: r.Instance, Record: record, Stuck: r.stuck(member.Name, record, was)}
	c := &changer{Reconciler: r, member: member, facts: facts, was: was, cluster: cluster, view: view}
	did, err = c.reap(ctx)
	if errors.Is(err, store.ErrConflict) || errors.Is(err, errAgain) {
		return "", nil // another node is handling it, or it cannot be done now
	}
	return did, err
}

func (c *changer) reap(ctx context.Context) (string, error) {
	record := c.facts.Record
	if missing := c.unlisted(); len(missing) > 0 {
		return "recorded members that were added by hand", c.recordUnlisted(ctx, missing)
	}
	if record.Change != nil {
		return c.reapChange(ctx, *record.Change)
	}
	if amended := c.amended(); amended != nil {
		return "updated the lineage from etcd's member list", c.swap(ctx, c.member.Name, amended, c.was)
	}
	if m := c.misaddressed(); m != nil {
		return "changed the peer URL of " + m.Name, c.readdress(ctx, *m)
	}
	if len(c.view.Members) < 2 {
		return "", nil // a last member is never removed
	}
	c.facts.Instances = c.instances(ctx, c.member.Name, record)
	s := &assessment{Facts: c.facts}
	for _, m := range record.Members {
		if m.Instance == c.Instance || !s.gone(m) && !c.unclaimed(m) || !c.overdue(ctx, m) {
			continue
		}
		return "removing " + m.Name, c.begin(ctx, Change{Kind: Remove, Member: m.Name}, nil)
	}
	return "", nil
}

// unclaimed reports whether a learner never started and is only in the record because etcd listed it. It was added manually, or by a
// delayed request whose change had already been abandoned.
func (c *changer) unclaimed(m Member) bool {
	there := c.inView(m)
	return m.Learner && m.Instance == unknownInstance && there != nil && there.Name == ""
}

// reapChange continues a removal that this instance started, and takes over the changes of instances that are gone. A joining member
// completes its own change.
func (c *changer) reapChange(ctx context.Context, change Change) (string, error) {
	if change.Instance == c.Instance {
		if own := c.facts.Record.on(c.Instance); change.Kind != Remove && own != nil && own.Name == change.Member {
			return "", nil
		}
		return fmt.Sprintf("%s %s", change.Kind, change.Member), c.finish(ctx)
	}
	return "took over a change", c.takeOver(ctx)
}

// amended returns the record updated from etcd's member list, or nil if it already matches. It drops members that etcd no longer has and
// picks up promotions that were made elsewhere.
func (c *changer) amended() *Lineage {
	record := c.facts.Record.clone()
	changed := false
	record.Members = slices.DeleteFunc(record.Members, func(m Member) bool {
		dropped := c.inView(m) == nil
		changed = changed || dropped
		return dropped
	})
	for i := range record.Members {
		m := &record.Members[i]
		if there := c.inView(*m); m.Learner != there.Learner {
			m.Learner, changed = there.Learner, true
		}
	}
	if !changed || len(record.Members) == 0 {
		return nil
	}
	return record
}

// overdue reports whether a dead member should be removed now. A learner is removed immediately because it blocks other joins, unless it
// was added manually and needs time to start.
func (c *changer) overdue(ctx context.Context, m Member) bool {
	if m.Learner && m.Instance != unknownInstance || !m.Learner && c.inflatedQuorum(ctx) {
		return true
	}
	return c.goneFor(c.member.Name, m) >= replacedWithin
}

// inflatedQuorum reports whether removing the dead voters would lower the quorum, so that the cluster tolerates more failures. This
// happens when replacements join before the old instances are known to be gone, as in an instance refresh.
func (c *changer) inflatedQuorum(ctx context.Context) bool {
	voters := c.facts.Record.voters()
	live := slices.DeleteFunc(slices.Clone(voters), func(m Member) bool { return c.gone(ctx, m) })
	return len(live)/2 < len(voters)/2
}
