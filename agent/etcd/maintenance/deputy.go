package maintenance

import (
	"cmp"
	"context"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/internal/sleep"
)

// The deputy is the follower with the lowest ID. Its node takes the scheduled full backups, because a write waits for the leader but for
// only one of two followers. If it is late, the leader's node steps in, and after that the other followers' nodes, one by one.

// stagger returns how long a node leaves a scheduled backup to the one before it.
func (c *Maintainer) stagger() time.Duration { return c.Config.Interval / 3 }

// schedule is what a follower has seen in an unbroken series of listings.
type schedule struct {
	newest   backup.Observation
	dueSince time.Time // zero: no backup is due
}

// deputise takes the scheduled backups that fall to this node while its member follows, until ctx ends.
func (c *Maintainer) deputise(ctx context.Context) {
	var seen schedule
	var failures sleep.Pacer
	for !c.Config.Disabled && sleep.About(ctx, min(c.tuning.due, c.Config.Interval/4)) == nil {
		was := seen
		seen = schedule{}
		err := c.asFollower(ctx, func(l *local) (err error) {
			var mine bool
			seen, mine, err = l.isDue(ctx, was)
			if mine && failures.Due(time.Now()) {
				err = l.backUp(ctx, !c.Config.NoDeltas)
				failures.Record(err, c.tuning.due, c.Config.Interval)
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			c.Logger.Info("the backup is left to another node", "etcd", c.Member.Name, "error", err)
		}
	}
}

// isDue reports whether a backup is due, and the nodes before this one have had their time.
func (l *local) isDue(ctx context.Context, was schedule) (seen schedule, mine bool, err error) {
	before, err := l.place(ctx)
	if err != nil {
		return seen, false, err
	}
	if before > 0 {
		before++ // the leader
	}
	entries, err := backup.Outline(ctx, l.Store, l.Member.Name)
	if err != nil || backup.Latest(entries, l.record.Generation) == nil { // a generation's first backup is not scheduled
		return seen, false, err
	}

	due, newest := backup.Due(entries, l.record.Generation, time.Now(), l.Config.Interval, was.newest)
	if !due {
		return schedule{newest: newest}, false, nil
	}
	seen = schedule{newest: newest, dueSince: cmp.Or(was.dueSince, time.Now())}
	return seen, time.Since(seen.dueSince) >= time.Duration(before)*l.stagger(), nil
}
