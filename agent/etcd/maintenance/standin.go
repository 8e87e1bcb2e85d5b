package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/internal/sleep"
)

// The leader's agent may be down, or cut off from the store. So each follower notes its revision, and looks for it in the store a few
// deltas later. If it is missing, the follower adds the missing writes to the latest backup as a delta. An ending member does so at once.
//
// Nobody is elected for this, and nothing is locked:
//
//   - A member has applied only committed writes. So one that lags or is partitioned stores a part of the same history.
//   - Deltas of several members may overlap. Restores and the history skip the revisions that they already have.
//   - A member of an earlier generation is stopped by the fence, and by the cluster ID in the backup's manifest.
//   - Only a gap calls for a full backup. A store that fails does not.

// ErrBehind means that a member and the store both answer, and the store lacks writes.
var ErrBehind = errors.New("the backups are behind: `rekindle etcd list` shows the last revision in the store")

const (
	// listLimit bounds a listing. More delays the next attempt after a connection has hung.
	listLimit = 20 * time.Second
	// addLimit bounds one attempt to add deltas, for example from a member that has stopped. The next goes on from what is stored.
	addLimit = time.Minute
	// backupRate is the bytes a second that a follower expects of another node's backup. More makes two take the same one.
	backupRate = 16 << 20
)

// standInState is what a node remembers between two comparisons with the store.
type standInState struct {
	newest   backup.Entry // the backup that reached furthest, without its deltas
	reaches  int64        // how far, at least
	gapSince time.Time    // when this node first found that only a full backup can help; zero: there is no gap
	early    sleep.Pacer  // rate-limits those backups
}

// standIn makes up for the writes that the leader's node does not store, until ctx ends. With the default settings it notices after 10
// to 30 s, and then stores every 10 s.
func (c *Maintainer) standIn(ctx context.Context) {
	var state standInState
	patience := 2*c.Config.Deltas + c.tuning.late
	for rest := patience; !c.Config.Disabled && sleep.About(ctx, rest) == nil; {
		rest = patience
		err := c.asFollower(ctx, func(l *local) error {
			revision := l.health.Revision
			if c.Config.NoDeltas {
				revision = 1 // any backup of the generation: the schedule does the rest
			}
			if err := sleep.About(ctx, patience); err != nil {
				return err
			}

			behind, err := state.makeUp(ctx, l, revision, l.headStart)
			if behind || err != nil {
				rest = 0
			}
			return err
		})
		if err != nil && ctx.Err() == nil {
			c.Logger.Info("cannot stand in for the leader's node", "etcd", c.Member.Name, "error", err)
		}
	}
}

// headStart returns how long a follower leaves a full backup to the leader and to the followers before it. Otherwise all members would
// send a large database at once when the store returns from an outage.
func (l *local) headStart(ctx context.Context) time.Duration {
	place, _ := l.place(ctx) // without a quorum, the backup is refused anyway
	return time.Duration(int64(place+1)*l.health.DBSize/backupRate) * time.Second
}

// MakeUp returns nil once the store has a revision of this node's member. It stores what is missing itself, without a delay. It returns
// ErrBehind if that fails although the store answers. Calls must not overlap, and Run need not be running.
func (c *Maintainer) MakeUp(ctx context.Context, revision int64) error {
	limited, cancel := context.WithTimeout(ctx, listLimit)
	defer cancel()
	record, err := c.Reconciler.Lineage(limited, c.Member.Name)
	if err != nil {
		return err
	}
	l, unable := c.connect(limited, record)
	if unable == nil {
		defer l.client.Close()
		c.ending.early = sleep.Pacer{} // an ending member has seconds, and its caller pauses between attempts
		_, err := c.ending.makeUp(ctx, l, revision, func(context.Context) time.Duration { return 0 })
		return err
	}

	entries, err := c.list(ctx)
	if best := backup.Newest(entries, etcd.AnyGeneration); err == nil && (best == nil || best.Reaches() < revision) {
		return fmt.Errorf("%w: %w", unable, ErrBehind)
	}
	return err
}

func (c *Maintainer) list(ctx context.Context) ([]backup.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*listLimit) // a day's deltas are 44 pages
	defer cancel()
	return backup.List(ctx, c.Store, c.Member.Name)
}

// makeUp compares a revision with the store's, and reports whether the store was behind.
func (state *standInState) makeUp(ctx context.Context, l *local, revision int64, headStart func(context.Context) time.Duration) (bool, error) {
	bases, err := state.behind(ctx, l, revision)
	if err != nil {
		return false, err
	}
	if state.reaches >= revision {
		state.gapSince = time.Time{}
		return false, nil
	}

	l.Logger.Warn("the store lacks writes, so this node stores them", "etcd", l.Member.Name, "stored", state.reaches, "revision", revision)
	err = l.addDeltas(ctx, bases, revision)
	if errors.Is(err, delta.ErrGap) {
		state.gapSince = cmp.Or(state.gapSince, time.Now())
		if state.early.Due(time.Now()) && time.Since(state.gapSince) >= headStart(ctx) {
			l.throttle(&state.early)
			err = l.backUp(ctx, false)
		}
	}
	if err != nil {
		return true, fmt.Errorf("%w: %w", err, ErrBehind)
	}
	state.gapSince = time.Time{}
	return true, nil
}

// behind updates how far the store reaches. If that is less than revision, it returns the backups that deltas could be added to. The
// latest comes first, because a restore then replays the fewest.
func (state *standInState) behind(ctx context.Context, l *local, revision int64) (bases []backup.Entry, err error) {
	if state.newest.Generation != l.record.Generation {
		state.newest, state.reaches = backup.Entry{}, 0
	}
	if state.reaches > 0 && state.reaches < revision {
		limited, cancel := context.WithTimeout(ctx, listLimit)
		defer cancel()
		if state.reaches, err = backup.Follow(limited, l.Store, state.newest, state.reaches, revision); err != nil {
			return nil, err
		}
	}
	if state.reaches >= revision {
		return nil, nil
	}

	entries, err := l.list(ctx)
	latest := backup.Latest(entries, l.record.Generation)
	if err != nil || latest == nil {
		return nil, err
	}
	newest := *backup.Newest(entries, l.record.Generation)
	state.newest, state.reaches = newest, newest.Reaches()
	state.newest.Deltas = nil
	return slices.CompactFunc([]backup.Entry{*latest, newest}, func(a, b backup.Entry) bool { return a.ID == b.ID }), nil
}

// addDeltas extends the first of some backups that it can, up to a revision. It returns delta.ErrGap if there is none.
func (l *local) addDeltas(ctx context.Context, bases []backup.Entry, revision int64) error {
	err := fmt.Errorf("no backup takes deltas: %w", delta.ErrGap)
	if l.Config.NoDeltas {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, addLimit)
	defer cancel()
	stream := delta.Stream{
		Client: l.etcd, Blobs: l.Store, Fence: etcd.Fence(l.Store, l.Member.Name, l.record), Log: l.Logger,
		Options: delta.Options{MaxBytes: l.tuning.complete().held, Until: revision},
	}
	for _, base := range bases {
		var manifest backup.Manifest
		manifest, err = backup.ReadManifest(ctx, l.Store, base)
		switch {
		case errors.Is(err, backup.ErrDamaged), err == nil && manifest.UID != l.record.UID:
			err = fmt.Errorf("backup %s is damaged or of another cluster: %w", base.ID, delta.ErrGap)
		case err == nil:
			err = stream.Run(ctx, base, manifest)
		}
		if !errors.Is(err, delta.ErrGap) {
			break
		}
	}
	return err
}
