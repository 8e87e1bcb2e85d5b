package maintenance

import (
	"context"
	"path/filepath"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// asideFor is the minimum retention of data that was set aside.
const asideFor = 30 * 24 * time.Hour

// asidesLimit is the timeout of one checkAsides call.
const asidesLimit = 10 * time.Minute

// asides reports the data that was set aside on this node, leader or not, and removes old data once a newer backup supersedes it.
func (c *Maintainer) asides(ctx context.Context) {
	for wait := c.tuning.poll; sleep.About(ctx, wait) == nil; wait = c.tuning.asides {
		if err := c.checkAsides(ctx); err != nil && ctx.Err() == nil {
			c.Logger.Warn("cannot check data that was set aside", "etcd", c.Member.Name, "error", err)
		}
	}
}

func (c *Maintainer) checkAsides(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, asidesLimit)
	defer cancel()
	dir, err := c.Path(c.Member.DataDir)
	if err != nil {
		return err
	}
	all, err := Asides(c.Member, dir)
	if err == nil && len(all) > 1 && time.Since(all[0].Since) >= asideFor { // the newest stays
		if err = c.pruneAside(ctx, dir); err == nil {
			all, err = Asides(c.Member, dir)
		}
	}
	if err != nil {
		return err
	}
	c.updateStatus(func(e *status.Etcd) { e.Aside = all })
	return nil
}

// Asides lists a member's data that was set aside, for the status. dir is the host path of the member's directory.
func Asides(member plan.Etcd, dir string) ([]status.EtcdAside, error) {
	found, err := datadir.Asides(dir)
	all := make([]status.EtcdAside, 0, len(found))
	for _, f := range found {
		all = append(all, status.EtcdAside{Path: filepath.Join(member.DataDir, filepath.Base(f.Path)), Since: f.Since, Bytes: f.Bytes, Why: f.Why})
	}
	return all, err
}

// pruneAside removes old data, but only if the store confirms that a newer backup exists.
func (c *Maintainer) pruneAside(ctx context.Context, dir string) error {
	record, err := c.Reconciler.Lineage(ctx, c.Member.Name)
	if err != nil || record == nil || record.State != etcd.Running {
		return err
	}
	entries, err := backup.List(ctx, c.Store, c.Member.Name)
	if err != nil {
		return err
	}
	removed, err := datadir.PruneAside(dir, asideFor, supersedes(record, entries, time.Now().Add(-asideFor)))
	for _, path := range removed {
		c.Logger.Info("removed old data that was set aside: a newer backup exists", "etcd", c.Member.Name, "path", path)
	}
	return err
}

// supersedes returns a function that reports whether a backup of the current lineage, newer than since, supersedes a marker's data.
func supersedes(record *etcd.Lineage, entries []backup.Entry, since time.Time) func(datadir.Marker) bool {
	latest := backup.Latest(entries, record.Generation)
	return func(m datadir.Marker) bool {
		return latest != nil && latest.Taken.After(since) && latest.Modified.After(since) &&
			m.UID == record.UID && m.Generation <= record.Generation
	}
}
