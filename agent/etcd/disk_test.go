package etcd

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/etcd/restore/restoretest"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// TestMain also stands in for the agent, which datadir starts to read a member's data.
func TestMain(m *testing.M) {
	if len(os.Args) < 4 || os.Args[1] != "etcd-offline" {
		os.Exit(m.Run())
	}
	if err := datadir.Offline(context.Background(), os.Args[2], os.Args[3], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// A restore drops the leases that only the lost masters held, and keeps those that other components rely on.
func TestStale(t *testing.T) {
	for key, want := range map[string]bool{
		"/registry/masterleases/10.0.0.1":                       true,
		"/registry/leases/kube-system/kube-scheduler":           true,
		"/registry/leases/kube-system/kube-controller-manager":  true,
		"/registry/leases/kube-system/rekindle-nodes":           true,
		"/registry/leases/kube-system/cloud-controller-manager": false, // agent/controlplane/nodecontroller: without it masters initialise Nodes
		"/registry/leases/kube-system/ebs-csi-aws-com":          false, // its holder runs on a minion
		"/registry/leases/kube-node-lease/i-0a":                 false, // the kubelet of a surviving minion
	} {
		if got := slices.ContainsFunc(staleKeys, func(prefix string) bool { return strings.HasPrefix(key, prefix) }); got != want {
			t.Errorf("%s is dropped: %t, want %t", key, got, want)
		}
	}
}

// Build restores the backup into a data directory that was emptied but not removed.
func TestBuildInAnEmptiedDirectory(t *testing.T) {
	file, blobs := filepath.Join(t.TempDir(), "db"), store.NewDir(t.TempDir())
	if err := restoretest.Database(file, 10, 100); err != nil {
		t.Fatal(err)
	}
	entry, err := restoretest.Store(t.Context(), blobs, file)
	if err != nil {
		t.Fatal(err)
	}
	d := &Directory{Blobs: blobs, Path: func(path string) (string, error) { return path, nil }, Logger: slog.New(slog.DiscardHandler)}
	marker := datadir.Marker{UID: restoretest.UID, Generation: entry.Generation + 1, Member: "i-1", Token: "token", Instance: "i-1", Fresh: true}
	build := func(order Build) (Built, error) {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(datadir.Data(dir), "member"), 0o700); err != nil {
			t.Fatal(err)
		}
		order.Marker = marker
		return d.Build(t.Context(), plan.Etcd{Name: "main", DataDir: dir, Version: "3.7.3", Scheme: "https", Domain: "main", PeerPort: 2380}, order)
	}
	if built, err := build(Build{Backups: []backup.Entry{entry}}); err != nil || built.Backup != entry.ID {
		t.Errorf("restored %q: %v", built.Backup, err)
	}
	if _, err := build(Build{Own: true}); !errors.Is(err, ErrNothingToBuild) {
		t.Errorf("a rescue does not see that its data is gone: %v", err)
	}
}

// A backup may be ahead of a survivor only in the listing. A rescue takes it only if its readable part is ahead too.
func TestRescueWithADamagedDelta(t *testing.T) {
	const ownKeys = 20
	for name, c := range map[string]struct {
		keys     int // in the snapshot
		restored bool
	}{
		"the snapshot is behind the survivor":   {keys: ownKeys - 1},
		"the snapshot is ahead of the survivor": {keys: ownKeys + 1, restored: true},
	} {
		t.Run(name, func(t *testing.T) {
			blobs, dir := store.NewDir(t.TempDir()), t.TempDir()
			entry, err := restoretest.Store(t.Context(), blobs, database(t, c.keys))
			if err != nil {
				t.Fatal(err)
			}
			damaged := backup.DeltaEntry{Key: entry.DeltaKey(entry.Revision, 100), Base: entry.Revision, Last: 100, Stored: 5}
			entry.Deltas = []backup.DeltaEntry{damaged}
			if _, err := blobs.Upload(t.Context(), damaged.Key, strings.NewReader("noise")); err != nil {
				t.Fatal(err)
			}

			own := restore.Options{Dir: datadir.Data(dir), Part: datadir.Part(dir), Name: "i-1", PeerURL: "http://127.0.0.1:1", Token: "old"}
			if _, err := restore.FromFile(t.Context(), database(t, ownKeys), own); err != nil {
				t.Fatal(err)
			}

			d := &Directory{Blobs: blobs, Path: func(path string) (string, error) { return path, nil }, Logger: slog.New(slog.DiscardHandler)}
			member := plan.Etcd{Name: "main", DataDir: dir, Version: "3.7.3", Scheme: "https", Domain: "main", PeerPort: 2380}
			marker := datadir.Marker{UID: restoretest.UID, Generation: entry.Generation + 1, Member: "i-1", Token: "new", Instance: "i-1", Fresh: true}
			built, err := d.Build(t.Context(), member, Build{Marker: marker, Own: true, Backups: []backup.Entry{entry}})
			if err != nil || (built.Backup != "") != c.restored || len(built.Warnings) == 0 {
				t.Errorf("got %+v, %v; want a warning, and the backup restored: %t", built, err, c.restored)
			}
		})
	}
}

// database returns the path of a new database with so many keys, and with all buckets that a member has.
func database(t *testing.T, keys int) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "db")
	if err := restoretest.Database(file, keys, 100); err != nil {
		t.Fatal(err)
	}

	be := backend.NewDefaultBackend(zap.NewNop(), file)
	schema.NewAuthBackend(zap.NewNop(), be).CreateAuthBuckets()
	if err := be.Close(); err != nil {
		t.Fatal(err)
	}
	return file
}
