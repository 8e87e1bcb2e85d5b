// Package restore builds a single-member etcd data directory from a backup. The result is the same as from `etcdutl snapshot restore`;
// docs/decisions/009-restore.md explains how it avoids etcdutl's copies.
package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
)

// Bump is how much a restore raises the revision, so that it is higher than any that a client has seen since the backup:
// enough for a week at 1,500 writes a second (https://etcd.io/docs/v3.6/op-guide/recovery/).
const Bump = 1_000_000_000

// Errors that callers branch on. After any other error, a retry may succeed.
var (
	// ErrCorrupt means that this backup is permanently unusable. Use an older one.
	ErrCorrupt = errors.New("the backup is corrupt")
	// ErrNewer means that the backup is intact, but was made by a newer agent or etcd than this node has.
	ErrNewer = errors.New("the backup is newer than this agent or etcd supports")
)

// Options specifies the backup to restore and the identity of the new member.
type Options struct {
	Backup backup.Entry // the snapshot and all contiguous deltas are restored
	Dir    string       // becomes etcd's data directory; must not exist. It is built in Part and renamed.
	Part   string       // staging directory on the same file system as Dir; existing contents are replaced

	// Beyond is a revision that the backup must pass with its readable deltas. Otherwise it is ErrCorrupt.
	Beyond int64

	// History, if set, supplies the writes after the snapshot in place of the deltas. The result has no earlier values.
	History func(ctx context.Context, m backup.Manifest, apply func(*delta.Delta) error) error

	Name    string // of the member
	PeerURL string
	Token   string

	Bump uint64   // 0: revisions stay as they are, and nothing is marked compacted
	Drop []string // prefixes of keys that are deleted after the restore: /registry/masterleases/
	// Filters select more keys to delete, by their last values.
	Filters []Filter

	MaxEtcd  string // the etcd that will run, "3.6.16"; a backup of a newer minor is refused
	Quota    int64  // of that etcd, in bytes; 0: etcd's default. With a Bump or a History, old values are dropped to stay within it
	Parallel int    // ranges read at once; 0: 8

	Move     bool                    // FromFile may consume the file, even on failure; for disposable copies
	Log      *slog.Logger            // logs retries and warnings; may be nil
	Progress func(done, total int64) // bytes of the database, from several goroutines; may be nil
}

// Result describes a finished restore.
type Result struct {
	Manifest backup.Manifest // zero after FromFile
	Reached  int64           // the backup's revision with its deltas
	Revision int64           // final revision: Reached + Bump, plus one if keys were dropped
	Keys     int64           // revisions of keys in the database, tombstones included
	Dropped  int64           // keys that Options.Drop deleted
	Bytes    int64           // of the database
	Fetched  int64           // bytes read from the store
	Warnings []string        // for the operator; the data directory is still valid
	Took     Timings
}

// Timings holds the duration of each phase. Verify and Sync overlap.
type Timings struct{ Fetch, Deltas, Rewrite, Verify, Sync time.Duration }

// Restore builds o.Dir from a backup. It retries an unreachable store until ctx ends, so ctx should have a deadline. On failure it removes
// o.Part and changes nothing else. After a crash, o.Dir is either absent or complete.
func Restore(ctx context.Context, blobs store.Blobs, o Options) (Result, error) {
	return newBuild(o).restore(ctx, blobs)
}

// FromFile builds o.Dir from a database file: either one from a stopped etcd's data directory, or a snapshot from `etcdctl snapshot save`,
// whose checksum it verifies. It ignores o.Backup, leaves the file unchanged unless o.Move is set, and rejects a database that is in use.
func FromFile(ctx context.Context, db string, o Options) (Result, error) {
	return newBuild(o).fromFile(ctx, db)
}

// Trial restores a backup into an empty directory and inspects the result, as the agent does before starting etcd. It returns
// ErrCorrupt if etcd would not start from it or data is missing.
func Trial(ctx context.Context, blobs store.Blobs, dir string, offline datadir.Options, o Options) (Result, error) {
	o.Dir, o.Part, o.Bump = datadir.Data(dir), datadir.Part(dir), Bump
	o.Name, o.PeerURL, o.Token = "trial", "http://127.0.0.1:1", "trial"
	result, err := Restore(ctx, blobs, o)
	if err != nil {
		return result, err
	}
	found, err := datadir.Inspect(ctx, dir, offline)
	switch {
	case err != nil:
	case found.State != datadir.Sound:
		err = fmt.Errorf("%w: what was restored is %s: %s", ErrCorrupt, found.State, found.Why)
	case result.Reached < o.Backup.Reaches():
		err = fmt.Errorf("%w: the restore reached revision %d, but the listing shows %d: %s", ErrCorrupt, result.Reached, o.Backup.Reaches(),
			strings.Join(result.Warnings, "; "))
	}
	return result, err
}
