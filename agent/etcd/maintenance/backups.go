package maintenance

import (
	"context"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// backups takes a full backup whenever one is due, and streams deltas in between.
func (t *leaderTerm) backups(ctx context.Context) {
	b := &backups{leaderTerm: t, deltas: &deltas{leaderTerm: t, wake: make(chan struct{}, 1)}}
	defer b.deltas.end()
	for {
		wait := b.round(ctx)
		select {
		case <-ctx.Done():
			return
		case <-b.deltas.wake:
		case <-time.After(sleep.Jitter(wait)):
		}
	}
}

// backups is the state of the backup loop.
type backups struct {
	*leaderTerm
	deltas      *deltas
	observation backup.Observation
	manifest    backup.Manifest // of the current backup
	manifestID  string          // its ID; empty: not read yet
	count       int             // the number of complete backups
	settled     bool            // the previous backup's delta stream is no longer waiting to be stopped
	failed      time.Duration   // the pause after the last failure
	listed      bool            // the store has answered in this round
}

const (
	maxRetryDelay    = 5 * time.Minute  // between two attempts
	maxResumeDelay   = 10 * time.Second // between two attempts to reach the store; more keeps writes from it after an outage
	earlyBackupDelay = time.Minute      // the initial delay between two unscheduled full backups
	pruningLimit     = 5 * time.Minute
)

// throttle begins the pause after an unscheduled full backup, whether or not that succeeds.
func (c *Maintainer) throttle(early *sleep.Pacer) {
	early.Throttle(time.Now(), min(earlyBackupDelay, c.Config.Interval), c.Config.Interval)
}

// round does the work that is due and returns the delay until the next round.
func (b *backups) round(ctx context.Context) time.Duration {
	err := b.due(ctx)
	if err != nil && ctx.Err() == nil {
		b.Logger.Warn("backup", "etcd", b.Member.Name, "error", err)
		b.updateStatus(func(e *status.Etcd) {
			if e.Backup == nil {
				e.Backup = new(status.EtcdBackup)
			}
			e.Backup.Failed, e.Backup.FailedAt = err.Error(), time.Now()
		})
		b.failed = min(max(b.tuning.retry, 2*b.failed), maxRetryDelay)
		if !b.listed {
			b.failed = min(b.failed, maxResumeDelay)
		}
		return b.failed
	}
	b.failed = 0
	b.updateStatus(func(e *status.Etcd) {
		if e.Backup != nil {
			e.Backup.Failed, e.Backup.FailedAt = "", time.Time{}
		}
	})
	wait := min(b.tuning.due, b.Config.Interval/4)
	if !b.settled {
		wait = min(wait, 2*b.Config.Deltas)
	}
	if b.deltas.broken() {
		wait = min(wait, max(0, time.Until(b.history.earlyBackups.Next)))
	}
	return wait
}

func (b *backups) due(ctx context.Context) (err error) {
	if b.deltas.client == nil {
		if b.deltas.client, err = b.client.Local(b.self); err != nil {
			return err
		}
	}
	entries, news, err := b.list(ctx)
	b.listed = err == nil
	if err != nil {
		return err
	}

	// An unreadable manifest in the newest backup must not prevent the next backup.
	followed := b.manifestID
	manifestErr := b.follow(ctx, entries)
	if news && followed != "" && followed != b.manifestID { // another node took it
		b.prune(ctx, entries)
	}

	due, observed := backup.Due(entries, b.record.Generation, time.Now(), b.interval(ctx), b.observation)
	b.observation = observed
	early := b.deltas.broken() && b.history.earlyBackups.Due(time.Now())
	if !due && !early {
		return manifestErr
	}
	if early {
		b.throttle(&b.history.earlyBackups)
	}
	if err := b.take(ctx); err != nil {
		return err
	}
	if entries, err = backup.List(ctx, b.Store, b.Member.Name); err != nil {
		return err
	}
	if err := b.follow(ctx, entries); err != nil {
		return err
	}
	b.prune(ctx, entries)
	return nil
}

// list lists the backups. It includes their deltas, and reports news, only if the latest one is not followed yet.
func (b *backups) list(ctx context.Context) (entries []backup.Entry, news bool, err error) {
	entries, err = backup.Outline(ctx, b.Store, b.Member.Name)
	latest := backup.Latest(entries, b.record.Generation)
	if err != nil || latest == nil {
		return entries, false, err
	}
	if latest.ID == b.manifestID && (b.Config.NoDeltas || b.deltas.find(latest.ID) != nil) {
		return entries, false, nil
	}

	entries, err = backup.List(ctx, b.Store, b.Member.Name)
	return entries, true, err
}

// interval returns how old the newest backup may get before the leader takes one. It gives a deputy the time to be first.
func (b *backups) interval(ctx context.Context) time.Duration {
	record, _, err := b.Reconciler.RecentLineage(ctx, b.Member.Name, fenceFor)
	if err != nil || record == nil || len(record.Members) < 2 {
		return b.Config.Interval
	}
	return b.Config.Interval + b.stagger()
}

// follow streams deltas on top of the latest backup, whichever node took it, and records that backup in the status.
func (b *backups) follow(ctx context.Context, entries []backup.Entry) error {
	latest := backup.Latest(entries, b.record.Generation)
	if latest == nil {
		return nil
	}
	if b.manifestID != latest.ID {
		manifest, err := backup.ReadManifest(ctx, b.Store, *latest)
		if err != nil {
			return err
		}
		if manifest.UID != b.record.UID {
			return fmt.Errorf("backup %s of etcd %s belongs to another cluster, %s: the store has had two clusters of this name",
				latest.ID, b.Member.Name, manifest.UID)
		}
		b.manifest, b.manifestID = manifest, latest.ID
	}
	b.count = len(backup.Candidates(entries, etcd.AnyGeneration))
	b.recordBackup(*latest)
	b.deltas.begin(ctx, *latest, b.manifest)
	b.settled = b.deltas.settle(latest.ID)
	return nil
}

// take takes a full backup. Its deltas are already streamed while it runs, and are abandoned if it fails.
func (b *backups) take(ctx context.Context) error {
	spool, err := b.Path(b.Config.SpoolDir)
	if err != nil {
		return err
	}
	begun := ""
	taker, err := backup.NewTaker(backup.Options{
		Etcd: b.deltas.client, Blobs: b.Store, Records: b.Store, Cluster: b.Member.Name, UID: b.record.UID,
		Generation: b.record.Generation, Member: b.self.Name, SpoolDir: spool, Fence: b.fenceWithRetry, Log: b.Logger,
		Unhurried: b.deltas.current.Load() != nil && b.manifestID != "" && !b.deltas.broken(),
		OnSnapshot: func(entry backup.Entry, manifest backup.Manifest) {
			begun = entry.ID
			b.deltas.begin(ctx, entry, manifest)
		},
	})
	if err != nil {
		return err
	}
	defer progress.Waiting(ctx, "etcd "+b.Member.Name+": backup", "a full backup to be in the store")()
	entry, manifest, err := taker.Take(ctx)
	if err != nil {
		b.deltas.abandon(begun)
		return err
	}
	b.manifest, b.manifestID = manifest, entry.ID // this is now the current backup, even if the next listing fails
	b.settled = b.deltas.settle(entry.ID)
	b.count++
	b.recordBackup(entry)
	return nil
}

// prune removes expired backups. A failure only costs space in the store. Nothing is removed if the drill record cannot be read, because
// that record names the last known good backup.
func (b *backups) prune(ctx context.Context, entries []backup.Entry) {
	limited, cancel := context.WithTimeoutCause(ctx, pruningLimit, fmt.Errorf("not done within %s", pruningLimit))
	defer cancel()
	var done backup.Pruned
	plan, err := b.removals(limited, entries)
	if err == nil {
		done, err = backup.Prune(limited, b.Store, plan)
	}
	if err != nil && ctx.Err() == nil {
		b.Logger.Warn("cannot remove old backups", "etcd", b.Member.Name, "error", err)
	}
	b.updateStatus(func(e *status.Etcd) {
		if e.Backup != nil {
			e.Backup.Locked = len(done.Locked) > 0
		}
	})
	if done.Objects > 0 || len(done.Locked) > 0 {
		b.Logger.Info("old backups removed", "etcd", b.Member.Name, "backups", len(done.Backups), "objects", done.Objects, "locked", len(done.Locked))
	}
}

// recordBackup records the latest backup in the status. A failure stays there until a round succeeds.
func (b *backups) recordBackup(latest backup.Entry) {
	m := b.manifest
	b.updateStatus(func(e *status.Etcd) {
		was := status.EtcdBackup{}
		if e.Backup != nil {
			was = *e.Backup
		}
		e.Backup = &status.EtcdBackup{
			Interval: b.Config.Interval.Seconds(), ID: latest.ID, Taken: m.Taken, Revision: m.Revision, Size: m.Size, Stored: m.Stored,
			Count: b.count, Failed: was.Failed, FailedAt: was.FailedAt, Locked: was.Locked,
		}
	})
}
