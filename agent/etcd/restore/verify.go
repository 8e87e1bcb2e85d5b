package restore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd/delta"
	"rekindle/internal/osfile"
)

// verify checks the restored data as etcd will read it, and syncs the database concurrently.
func (b *build) verify(db *bbolt.DB) error {
	if err := b.step("sync db"); err != nil {
		return err
	}
	var g errgroup.Group
	g.Go(func() error {
		start := time.Now()
		defer func() { b.result.Took.Sync = time.Since(start) }()
		return db.Sync()
	})
	g.Go(func() error { return db.View(b.verifyTx) })
	if err := g.Wait(); err != nil {
		return fmt.Errorf("%s: %w", db.Path(), err)
	}
	return b.verifyLog()
}

// verifyTx runs bbolt's consistency check, then checks the revision, index and term that etcdserver will read.
func (b *build) verifyTx(tx *bbolt.Tx) error {
	var problems []error
	for err := range tx.Check() {
		if len(problems) < 10 {
			problems = append(problems, err)
		}
	}
	if len(problems) > 0 {
		return corrupt("after the restore: %w", errors.Join(problems...))
	}
	at, err := delta.Revision(tx)
	if err != nil {
		return err
	}
	if at != b.result.Revision {
		return fmt.Errorf("it is at revision %d after the restore; want %d", at, b.result.Revision)
	}
	meta := tx.Bucket(schema.Meta.Name())
	index, term := meta.Get(schema.MetaConsistentIndexKeyName), meta.Get(schema.MetaTermKeyName)
	if len(index) != 8 || len(term) != 8 || binary.BigEndian.Uint64(index) != firstIndex || binary.BigEndian.Uint64(term) != firstTerm {
		return fmt.Errorf("consistent index %x, term %x after the restore", index, term)
	}
	b.result.Keys = int64(tx.Bucket(schema.Key.Name()).Stats().KeyN)
	b.result.Bytes = tx.Size()
	return nil
}

// verifyLog reads the log as etcd does when it starts.
func (b *build) verifyLog() error {
	found, err := wal.ValidSnapshotEntries(zap.NewNop(), b.walDir())
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	last := found[len(found)-1] // the initial empty snapshot is always present
	state, err := wal.Verify(zap.NewNop(), b.walDir(), last)
	if err != nil {
		return fmt.Errorf("log: %w", err)
	}
	if last.GetIndex() != firstIndex || state.GetCommit() != firstIndex || state.GetTerm() != firstTerm {
		return fmt.Errorf("log: snapshot at %d, commit %d, term %d", last.GetIndex(), state.GetCommit(), state.GetTerm())
	}
	return nil
}

// publish syncs Part and renames it to Dir.
func (b *build) publish() error {
	if err := b.syncTree(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	if err := b.step("rename Part"); err != nil {
		return err
	}
	if err := osfile.RenameNew(b.Part, b.Dir); err != nil {
		return err
	}
	if err := b.step("sync parent"); err != nil {
		return err
	}
	if err := osfile.Sync(filepath.Dir(b.Dir)); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	return nil
}

func (b *build) syncTree() error {
	var dirs []string
	err := filepath.WalkDir(b.Part, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			dirs = append(dirs, path)
			return nil
		}
		if err := b.step("sync " + entry.Name()); err != nil {
			return err
		}
		return osfile.Sync(path)
	})
	for i := len(dirs) - 1; err == nil && i >= 0; i-- { // sync each directory after its contents
		if err = b.step("sync " + filepath.Base(dirs[i])); err == nil {
			err = osfile.Sync(dirs[i])
		}
	}
	return err
}
