package restore

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"rekindle/agent/etcd/delta"
)

const (
	// compactAfter is the most bytes that are replayed between two compactions. More is faster, and makes the database that much larger.
	compactAfter = 256 << 20
	// compactBatch is how many revisions one transaction deletes. bbolt keeps their pages in memory.
	compactBatch = 10_000
)

// replayHistory applies what Options.History supplies. Hours of writes could exceed etcd's quota, so it compacts as it goes.
func (b *build) replayHistory(ctx context.Context, db *bbolt.DB) error {
	err := b.History(ctx, b.result.Manifest, func(d *delta.Delta) error {
		if err := delta.Replay(db, d); err != nil {
			return err
		}
		b.result.Reached = d.Last
		return b.compactIfDue(ctx, db, d)
	})
	if err != nil {
		return err
	}
	return b.compact(ctx, db)
}

// compactIfDue counts a replayed delta, and compacts after a part of the quota. Deltas lack etcd's own compactions, so they would
// otherwise fill a database that never came near its quota.
func (b *build) compactIfDue(ctx context.Context, db *bbolt.DB, d *delta.Delta) error {
	for _, change := range d.Changes {
		b.uncompacted += int64(len(change.Kv.Key) + len(change.Kv.Value))
	}
	if b.uncompacted < min(compactAfter, b.Quota/16) {
		return nil
	}
	b.uncompacted = 0
	return b.compact(ctx, db)
}

// compact leaves only the present value of each key.
func (b *build) compact(ctx context.Context, db *bbolt.DB) error {
	var obsolete [][]byte
	err := db.Update(func(tx *bbolt.Tx) (err error) {
		obsolete, err = obsoleteRevisions(tx.Bucket(schema.Key.Name()))
		meta, at := tx.Bucket(schema.Meta.Name()), revision(b.result.Reached, 0)
		return errors.Join(err, meta.Put(schema.ScheduledCompactKeyName, at), meta.Put(schema.FinishedCompactKeyName, at))
	})
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(obsolete, compactBatch) {
		err := db.Update(func(tx *bbolt.Tx) error {
			for _, rev := range batch {
				if err := tx.Bucket(schema.Key.Name()).Delete(rev); err != nil {
					return err
				}
			}
			return context.Cause(ctx)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func obsoleteRevisions(keys *bbolt.Bucket) (obsolete [][]byte, err error) {
	seen := map[string]bool{"": true} // an earlier restore's bump has no key
	cursor := keys.Cursor()
	for rev, value := cursor.Last(); rev != nil; rev, value = cursor.Prev() {
		key, err := keyOf(value)
		if err != nil {
			return nil, err
		}
		if seen[string(key)] || mvcc.IsTombstone(rev) {
			obsolete = append(obsolete, bytes.Clone(rev))
		}
		seen[string(key)] = true
	}
	return obsolete, nil
}
