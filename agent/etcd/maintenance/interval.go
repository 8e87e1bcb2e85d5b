package maintenance

import (
	"context"
	"time"

	"rekindle/agent/etcd/backup"
)

func (c *Maintainer) cadence() backup.Cadence { return backup.CadenceOf(c.Config) }

// intervalAfter returns how old the latest backup may get. In doubt it returns the shortest interval.
func (c *Maintainer) intervalAfter(ctx context.Context, local backup.Source, latest *backup.Entry) time.Duration {
	cadence := c.cadence()
	if latest == nil || cadence.Shortest == cadence.Longest {
		return cadence.Shortest
	}

	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	now, err := local.Status(ctx, local.Endpoints()[0])
	if err != nil {
		return cadence.Shortest
	}
	return cadence.Interval(now.DbSize, now.Header.Revision-latest.Revision, time.Since(latest.Taken))
}
