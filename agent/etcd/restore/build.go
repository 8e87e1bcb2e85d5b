package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/store"
)

const (
	parallel            = 8                // default for Options.Parallel
	defaultQuota        = 2 << 30          // etcd's own
	defaultStallTimeout = 20 * time.Second // a request is abandoned after this long without data
)

// build is the state of one restore.
type build struct {
	Options
	result      Result
	needed      int64              // disk space, in bytes
	uncompacted int64              // bytes replayed since the last compaction
	lap         time.Time          // start of the phase being timed
	member      *membership.Member // the only member of the new cluster

	// step is called before every change to the disk. Tests use it to inject crashes and errors.
	step         func(what string) error
	free         func(dir string) (int64, error) // bytes
	stallTimeout time.Duration
}

func newBuild(o Options) *build {
	if o.Parallel <= 0 {
		o.Parallel = parallel
	}
	if o.Quota <= 0 {
		o.Quota = defaultQuota
	}
	if o.MaxEtcd == "" {
		o.MaxEtcd = version.Version // of the library that rewrites the database
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Progress == nil {
		o.Progress = func(int64, int64) {}
	}
	return &build{Options: o, step: func(string) error { return nil }, free: backup.FreeSpace, stallTimeout: defaultStallTimeout}
}

func (b *build) restore(ctx context.Context, blobs store.Blobs) (_ Result, err error) {
	defer func() { err = b.cleanUpOnError(err) }()
	if err := b.check(); err != nil {
		return Result{}, err
	}
	if b.result.Manifest, err = b.readManifest(ctx, blobs); err != nil {
		return Result{}, err
	}
	if err := b.begin(spaceNeeded(b.replayedSize())); err != nil {
		return Result{}, err
	}
	if err := b.writeRaftState(); err != nil {
		return Result{}, err
	}
	b.lap = time.Now()
	if err := b.fetch(ctx, blobs); err != nil {
		return Result{}, err
	}
	b.spent(&b.result.Took.Fetch)
	if b.History != nil {
		return b.finish(ctx, func(db *bbolt.DB) error { return b.replayHistory(ctx, db) })
	}
	return b.finish(ctx, func(db *bbolt.DB) error { return b.replay(ctx, blobs, db) })
}

func (b *build) fromFile(ctx context.Context, path string) (_ Result, err error) {
	defer func() { err = b.cleanUpOnError(err) }()
	if err := b.check(); err != nil {
		return Result{}, err
	}
	b.lap = time.Now()
	if err := b.importFile(ctx, path); err != nil {
		return Result{}, err
	}
	b.spent(&b.result.Took.Fetch)
	if err := b.writeRaftState(); err != nil {
		return Result{}, err
	}
	return b.finish(ctx, func(*bbolt.DB) error { return nil })
}

// finish turns the database in Part into a data directory.
func (b *build) finish(ctx context.Context, replay func(*bbolt.DB) error) (Result, error) {
	took := &b.result.Took
	db, err := b.open()
	if err != nil {
		return Result{}, err
	}
	b.spent(&took.Rewrite)
	if err = replay(db); err == nil {
		b.spent(&took.Deltas)
		err = b.rewrite(ctx, db)
	}
	if err == nil {
		b.spent(&took.Rewrite)
		err = b.verify(db)
	}
	if err = errors.Join(err, db.Close()); err != nil {
		return Result{}, err
	}
	if err := datadir.AwaitUnlocked(ctx, b.Part); err != nil {
		return Result{}, err
	}
	b.spent(&took.Verify)
	err = b.publish()
	b.spent(&took.Sync)
	return b.result, err
}

// spent adds the time since its previous call to *on.
func (b *build) spent(on *time.Duration) {
	now := time.Now()
	*on += now.Sub(b.lap)
	b.lap = now
}

// check validates the options before anything is modified.
func (b *build) check() error {
	var errs []error
	for _, c := range []struct {
		bad     bool
		message string
	}{
		{b.Dir == "" || b.Part == "" || filepath.Clean(b.Dir) == filepath.Clean(b.Part), "Dir and Part must be two paths"},
		{b.Name == "" || strings.ContainsAny(b.Name, "=,"), "Name must name the member, without = and ,"},
		{b.PeerURL == "", "PeerURL must not be empty"},
		{b.Token == "", "Token must not be empty"},
		{b.Bump > 1<<40, "Bump is larger than 2^40"},
	} {
		if c.bad {
			errs = append(errs, errors.New(c.message))
		}
	}
	for _, prefix := range b.Drop {
		if prefix == "" {
			errs = append(errs, errors.New("Drop: an empty prefix would delete every key"))
		}
	}
	if _, err := minor(b.MaxEtcd); err != nil {
		errs = append(errs, fmt.Errorf("MaxEtcd: %w", err))
	}
	return errors.Join(errs...)
}

// cleanUpOnError adds the target directory to a non-nil err and removes Part.
func (b *build) cleanUpOnError(err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("restore to %s: %w", b.Dir, b.withSpaceHint(err))
	if b.Part == "" || filepath.Clean(b.Part) == filepath.Clean(b.Dir) {
		return err
	}
	return errors.Join(err, os.RemoveAll(b.Part))
}

func (b *build) dbFile() string  { return filepath.Join(b.Part, "member", "snap", "db") }
func (b *build) snapDir() string { return filepath.Join(b.Part, "member", "snap") }
func (b *build) walDir() string  { return filepath.Join(b.Part, "member", "wal") }
