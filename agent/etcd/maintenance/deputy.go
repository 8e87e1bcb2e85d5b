package maintenance

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/sleep"
)

// The deputy is the follower with the lowest ID. Its node takes the scheduled full backups, because a write waits for the leader but for
// only one of two followers. The leader's node adds the deltas, takes a generation's first backup, and steps in if the deputy is late.

// sighting is what the deputy knows from its last listing.
type sighting struct {
	backup.Observation
	latest *backup.Entry // nil while a newer one is incomplete
	stale  bool          // it has left out a listing since
}

// deputise takes the backups that are due while this node's member is the deputy, until ctx ends.
func (c *Maintainer) deputise(ctx context.Context) {
	var seen sighting
	for !c.Config.Disabled && sleep.For(ctx, sleep.Jitter(min(c.tuning.due, c.cadence().Shortest/4))) == nil {
		if err := c.backUpAsDeputy(ctx, &seen); err != nil && ctx.Err() == nil {
			c.Logger.Info("the backup is left to the leader's node", "etcd", c.Member.Name, "error", err)
		}
	}
}

func (c *Maintainer) backUpAsDeputy(ctx context.Context, seen *sighting) error {
	record, _, err := c.Reconciler.RecentLineage(ctx, c.Member.Name, fenceFor)
	if err != nil || record == nil || record.State != etcd.Running || len(record.Members) < 2 || c.mine(record) == nil {
		return err
	}
	self := c.mine(record).Endpoint()
	client, err := c.Dial(ctx, []peers.Endpoint{self})
	if err != nil {
		return err
	}
	defer client.Close()
	local, err := client.Local(self)
	if err != nil {
		return err
	}
	if !isDeputy(ctx, client, local) {
		*seen = sighting{}
		return nil
	}
	if seen.latest != nil && time.Since(seen.Since) < c.intervalAfter(ctx, local, seen.latest) {
		seen.stale = true
		return nil // a listing costs as much as twelve reads
	}

	entries, err := backup.Outline(ctx, c.Store, c.Member.Name)
	latest := backup.Latest(entries, record.Generation)
	if err != nil || latest == nil {
		return err
	}
	if seen.stale && latest.ID != seen.ID {
		seen.Observation = backup.Observation{} // its age is unknown
	}
	due, observed := backup.Due(entries, record.Generation, time.Now(), c.intervalAfter(ctx, local, latest), seen.Observation)
	*seen = sighting{Observation: observed}
	if observed.ID == latest.ID {
		seen.latest = latest
	}
	if !due {
		return nil
	}

	spool, err := c.Path(c.Config.SpoolDir)
	if err != nil {
		return err
	}
	taker, err := backup.NewTaker(backup.Options{
		Etcd: local, Blobs: c.Store, Records: c.Store, Cluster: c.Member.Name, UID: record.UID, Generation: record.Generation,
		Member: self.Name, SpoolDir: spool, Fence: etcd.Fence(c.Store, c.Member.Name, record), Log: c.Logger,
		Unhurried: !c.Config.NoDeltas,
	})
	if err == nil {
		_, _, err = taker.Take(ctx)
	}
	return err
}

// isDeputy reports whether the local member is the deputy. The linearizable member list also proves that it has caught up.
func isDeputy(ctx context.Context, client *peers.Client, local backup.Source) bool {
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	status, err := local.Status(ctx, local.Endpoints()[0])
	if err != nil || status.IsLearner || status.Leader == status.Header.MemberId {
		return false
	}

	view, err := client.View(ctx)
	return err == nil && !slices.ContainsFunc(view.Members, func(m peers.Member) bool {
		return !m.Learner && m.ID != status.Leader && m.ID < status.Header.MemberId
	})
}
