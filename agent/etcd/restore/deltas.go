package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.etcd.io/bbolt"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// deltaGrowth is the assumed ratio of a delta's size in the database to its stored size.
const deltaGrowth = 8

// replayedSize estimates the bytes of the database after the deltas.
func (b *build) replayedSize() int64 {
	size := b.result.Manifest.Size
	for _, d := range b.pendingDeltas() {
		size += deltaGrowth * d.Stored
	}
	if b.Bump > 0 { // see compactIfDue
		return min(size, max(b.Quota, b.result.Manifest.Size))
	}
	return size
}

// pendingDeltas returns the deltas that may extend the snapshot, in order. They can overlap if two masters wrote them, or one took over
// from the other.
func (b *build) pendingDeltas() (all []backup.DeltaEntry) {
	for _, d := range b.Backup.Deltas {
		if d.Last >= b.Backup.Revision {
			all = append(all, d)
		}
	}
	return all
}

// replay fetches the deltas concurrently and applies them in order. It stops at a missing or damaged delta unless another covers the same
// revisions. The database is then at a consistent earlier state.
func (b *build) replay(ctx context.Context, blobs store.Blobs, db *bbolt.DB) error {
	all := b.pendingDeltas()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	arrivals := b.prefetch(ctx, g, blobs, all)
	g.Go(func() error { return writeBehind(ctx, db.Path()) })
	err := b.replayAll(ctx, all, arrivals, db)
	cancel()
	err = errors.Join(err, g.Wait())
	if err == nil && b.result.Reached <= b.Beyond {
		return corrupt("its deltas lead only to revision %d, not beyond %d", b.result.Reached, b.Beyond)
	}
	if want := b.Backup.Reaches(); err == nil && b.result.Reached < want {
		b.warn("the deltas lead to revision %d, not %d: later writes are lost", b.result.Reached, want)
	}
	return err
}

// writeBehind has the kernel write a growing file until ctx ends, so that little is left for the final sync.
func writeBehind(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return disk(err)
	}
	for sleep.For(ctx, 100*time.Millisecond) == nil {
		osfile.StartWriteback(file, 0, 0)
	}
	return file.Close()
}

func (b *build) replayAll(ctx context.Context, all []backup.DeltaEntry, arrivals <-chan deltaResult, db *bbolt.DB) error {
	for _, entry := range all {
		var a deltaResult
		select {
		case a = <-arrivals:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if entry.Base > b.result.Reached {
			b.warn("deltas: none follows revision %d; the next begins at %d", b.result.Reached, entry.Base)
			return nil
		}
		err := a.err
		if err == nil {
			err = b.replayOne(ctx, a.Delta, entry, db)
		}
		if errors.Is(err, delta.ErrDamaged) || errors.Is(err, delta.ErrGap) || errors.Is(err, store.ErrAbsent) {
			b.warn("deltas: %v", err) // another delta may cover the same revisions
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (b *build) replayOne(ctx context.Context, d *delta.Delta, entry backup.DeltaEntry, db *bbolt.DB) error {
	err := d.CheckOrigin(b.result.Manifest, entry)
	if err == nil {
		err = b.step("replay delta")
	}
	if err == nil {
		err = delta.Replay(db, d)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", entry.Key, err)
	}

	var size int64
	err = db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		b.result.Reached, err = delta.Revision(tx)
		return err
	})
	if err != nil || b.Bump == 0 || size < b.Quota/2 { // without a bump, the earlier revisions stay readable
		return err
	}
	return b.compactIfDue(ctx, db, d)
}
