package maintenance

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/history"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// joinEvery is the longest time between two rounds, and the deadline of one. Less makes more segments; more leaves more deltas for
// `rekindle history` to read.
const joinEvery = 15 * time.Minute

// segments joins deltas into the history, and removes the history that has expired.
func (t *leaderTerm) segments(ctx context.Context) {
	defer t.updateStatus(func(e *status.Etcd) { e.HistoryFailed = "" })
	for sleep.About(ctx, min(joinEvery, t.Config.Interval)) == nil {
		if err := t.joinAndExpire(ctx); ctx.Err() == nil {
			t.updateStatus(func(e *status.Etcd) { e.HistoryFailed = message(err) })
		}
	}
}

func (t *leaderTerm) joinAndExpire(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinEvery)
	defer cancel()
	entries, err := backup.List(ctx, t.Store, t.Member.Name)
	if err != nil {
		return err
	}
	past, err := history.Open(ctx, t.Store, t.Member.Name, entries)
	if err != nil {
		return err
	}

	horizon := backup.Horizon(entries, time.Now(), t.retention())
	err = errors.Join(past.Join(ctx, horizon), past.Expire(ctx, horizon))
	return errors.Join(append(past.Damaged, err)...)
}

func (c *Maintainer) retention() backup.Retention {
	k := c.Config.Keep
	return backup.Retention{All: k.All, Hourly: k.Hourly, Daily: k.Daily, History: k.History}
}

// removals returns the backups that have expired, and that the history does not need.
func (t *leaderTerm) removals(ctx context.Context, entries []backup.Entry) ([]backup.Removal, error) {
	drill, _, err := t.lastDrill(ctx)
	if err != nil {
		return nil, err
	}
	past, err := history.Open(ctx, t.Store, t.Member.Name, entries)
	if err != nil {
		return nil, err
	}

	now, keep := time.Now(), t.retention()
	needs := past.Needs(backup.Horizon(entries, now, keep))
	return backup.Plan(entries, now, keep, backup.RetentionState{Generation: t.record.Generation, LastGood: drill.Good, History: needs}), nil
}
