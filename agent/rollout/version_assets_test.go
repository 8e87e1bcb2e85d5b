package rollout

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
)

// A master has upgraded etcd, and goes back for another cause. Its publication gets the new version's assets, and nothing else.
func TestBorrowsFromLaterPublications(t *testing.T) {
	r, local := newServer(t)
	n := Proposal{Records: local.records}
	target := store.NewDir(t.TempDir())
	var rollouts record.Record
	for _, paths := range [][]string{
		{"etcd-release/v3.4.1/etcd"},
		{"etcd-release/v3.5.1/etcd"},
		{"etcd-release/v3.6.1/etcd", "etcd-release/v3.6.10/etcd", "images/etcd_3.6.1-0.tar", "images/wrong.tar"},
	} {
		rollouts.Publications = append(rollouts.Publications, record.Listed{Publication: publishPaths(t, target, paths)})
	}
	_, err := record.Change(t.Context(), n.Records, func(record.Record) record.Record { return rollouts })
	if err != nil {
		t.Fatal(err)
	}

	for version, want := range map[string][]string{
		"3.6.1": {"etcd-release/v3.5.1/etcd", "etcd-release/v3.6.1/etcd", "images/etcd_3.6.1-0.tar"},
		"3.4.1": {"etcd-release/v3.5.1/etcd"},
	} {
		options := assets.Options{Sources: []assets.Source{target}, CacheDir: t.TempDir(), Publication: rollouts.Publications[1].ID}
		n.Objects, err = assets.Open(t.Context(), options)
		if err != nil {
			t.Fatal(err)
		}
		r.borrow(t.Context(), n, version)

		var got []string
		for _, o := range n.Objects.Manifest().Objects {
			data, err := n.Objects.Read(t.Context(), o.Path)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, string(data))
		}
		if !slices.Equal(got, want) || n.Objects.Publication() != rollouts.Publications[1].Publication {
			t.Errorf("with version %s, publication %s has %q, want %q", version, n.Objects.Publication(), got, want)
		}
	}
}

// publishPaths publishes files that contain their own paths.
func publishPaths(t *testing.T, target *store.Dir, paths []string) assets.Publication {
	t.Helper()
	dir := t.TempDir()
	for _, name := range paths {
		if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	result, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: dir, Target: target})
	if err != nil {
		t.Fatal(err)
	}
	return result.Publication
}
