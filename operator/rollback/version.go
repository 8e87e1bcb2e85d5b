package rollback

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/running"
	"rekindle/agent/sleep"
)

const (
	// restoresWithin is how long the command waits for the next generation.
	restoresWithin = 30 * time.Minute
	restorePoll    = 2 * time.Second
)

// explainVersion says what the backup's version of Kubernetes means. It returns the version that the masters may go back to, or "".
func (c *Command) explainVersion(ctx context.Context, to backup.Entry) (wayBack string) {
	runs, errRuns := running.Read(ctx, c.Store)
	wrote, err := backup.KubernetesAt(ctx, c.Store, c.Backups.Entries, to)
	if err = errors.Join(err, errRuns); err != nil {
		c.Printf("warning: the masters keep their version of Kubernetes, because that of the backup is unknown: %v", err)
		return ""
	}

	behind := runs.MinorsBehind(wrote)
	both := fmt.Sprintf("Kubernetes %s wrote that state, and the masters run %s.", wrote, runs.KubernetesVersion())
	switch {
	case behind == 0 || c.Operator.Cluster != "main":
	case behind == 1:
		c.Printf("%s Afterwards they may go back to it: see docs/upgrades.md.", both)
		return wrote
	default:
		c.Printf("warning: %s They may not read all of it, and keep their version.", both)
	}
	return ""
}

// openWayBack waits until the earlier data is in place. Before that, the earlier version would start on the later data.
func (c *Command) openWayBack(ctx context.Context, to backup.Entry, kubernetes string) error {
	c.Printf("waiting for the next generation, to allow Kubernetes %s; do not interrupt this", kubernetes)
	ctx, cancel := context.WithTimeout(ctx, restoresWithin)
	defer cancel()

	err := c.awaitRestore(ctx, etcd.Rollback{Backup: to.ID, Generation: c.Record.Generation})
	if err == nil {
		err = running.SetWayBack(ctx, c.Store, kubernetes)
	}
	if err != nil {
		return fmt.Errorf("the masters keep their version of Kubernetes: %w; run `rekindle etcd rollback %s` again", err, to.ID)
	}
	c.Printf("written: for a day, the masters take Kubernetes %s if it is published; `rekindle rollout undo` does that", kubernetes)
	return nil
}

func (c *Command) awaitRestore(ctx context.Context, asked etcd.Rollback) error {
	for sleep.For(ctx, restorePoll) == nil {
		record, _, err := etcd.ReadLineage(ctx, c.Store, c.Operator.Cluster)
		switch {
		case err != nil: // the next read may work
		case record.Rollback == nil || *record.Rollback != asked:
			return errors.New("the rollback was cancelled")
		case record.Generation > asked.Generation && record.State == etcd.Running:
			return nil
		}
	}
	return ctx.Err()
}
