package past

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/history"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/store"
	"rekindle/operator/history/objects"
)

// database is the state at one revision, in a temporary directory that only this user can read.
type database struct {
	dir string
	restore.Result
}

// Close removes the temporary files.
func (p *Past) Close() error {
	if p.restored == nil {
		return nil
	}
	dir := p.restored.dir
	p.restored = nil
	return os.RemoveAll(dir)
}

const scratchPattern = "rekindle-history-*"

// sweep removes what commands have left that were killed hours ago. Other users' directories stay.
func sweep(scratch string) {
	left, _ := filepath.Glob(filepath.Join(scratch, scratchPattern))
	for _, dir := range left {
		if info, err := os.Lstat(dir); err == nil && time.Since(info.ModTime()) > 6*time.Hour {
			_ = os.RemoveAll(dir)
		}
	}
}

// restore returns the path of a database with the state at a revision. The file lasts until another is restored.
func (p *Past) restore(ctx context.Context, revision int64) (string, error) {
	if p.restored != nil && p.restored.Reached == revision {
		return datadir.Database(p.restored.dir), nil
	}
	if err := p.Close(); err != nil {
		return "", err
	}
	sweep(p.Scratch)
	dir, err := os.MkdirTemp(p.Scratch, scratchPattern)
	if err != nil {
		return "", fmt.Errorf("%w: give --scratch a directory with room for etcd's database", err)
	}

	result, err := p.History.Restore(ctx, revision, restore.Options{
		Dir: datadir.Data(dir), Part: datadir.Part(dir), Name: "past", PeerURL: "http://127.0.0.1:1", Token: "past", Progress: p.Progress,
		Quota: p.Quota,
	})
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(dir))
	}
	p.restored = &database{dir: dir, Result: result}
	return datadir.Database(dir), nil
}

// Each calls visit with every object that existed at a revision. It downloads a snapshot, unless the last call was for that revision.
func (p *Past) Each(ctx context.Context, revision int64, visit func(objects.Stored)) error {
	path, err := p.restore(ctx, revision)
	if err != nil {
		return err
	}
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: time.Minute})
	if err != nil {
		return err
	}
	defer db.Close()

	return db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(schema.Key.Name()).ForEach(func(_, raw []byte) error {
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(raw, &kv); err != nil {
				return err
			}
			if s, ok := p.stored(&kv); ok {
				visit(s)
			}
			return context.Cause(ctx)
		})
	})
}

func (p *Past) stored(kv *mvccpb.KeyValue) (objects.Stored, bool) {
	ref, ok := objects.ParseKey(p.prefix, string(kv.Key))
	return objects.Stored{Ref: ref, Key: kv.Key, Value: kv.Value, Revision: kv.ModRevision}, ok
}

// Get returns one object as it was at a revision. Its Value is nil if it did not exist. A snapshot is downloaded only if the object had
// not changed since.
func (p *Past) Get(ctx context.Context, revision int64, object objects.Ref) (found objects.Stored, err error) {
	bases, err := p.History.Bases(ctx, revision)
	if err != nil {
		return found, err
	}
	var last history.Change
	err = p.Changes(ctx, history.Query{After: bases[0].Revision, Until: revision, Backward: true}, object.Selects,
		func(_ objects.Ref, c history.Change) bool { last = c; return false })
	if err != nil {
		return found, err
	}

	if last.Revision == 0 {
		err = p.Each(ctx, revision, func(s objects.Stored) {
			if object.Selects(s.Ref) {
				found = s
			}
		})
		return found, err
	}
	kv, err := p.History.Write(ctx, last)
	if err != nil {
		return found, err
	}
	found, _ = p.stored(kv)
	return found, p.History.Whole(ctx, last.Revision, revision) // a damaged index could hide a later write
}

// SaveBackup stores the state at a revision as a backup, in this store or another, and removes the temporary files.
func (p *Past) SaveBackup(ctx context.Context, revision int64, to store.Store) (backup.Entry, error) {
	path, err := p.restore(ctx, revision)
	if err != nil {
		return backup.Entry{}, err
	}
	entry, err := backup.StoreDerived(ctx, to, path, p.restored.Manifest)
	return entry, errors.Join(err, p.Close())
}
