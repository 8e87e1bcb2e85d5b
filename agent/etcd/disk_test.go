package etcd

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/restore/restoretest"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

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
