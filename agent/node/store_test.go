package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

// publishedFile returns a publication of one file, and the directory of its store.
func publishedFile(t *testing.T, name string) (objects *assets.Store, dir string) {
	t.Helper()
	from, dir := t.TempDir(), t.TempDir()
	target := store.NewPublicDir(dir)
	errWrite := os.WriteFile(filepath.Join(from, name), []byte("cluster: prod\n"), 0o600)
	_, errPublish := assets.Publish(t.Context(), assets.PublishOptions{Dir: from, Target: target})
	objects, err := assets.Open(t.Context(), assets.Options{Sources: []assets.Source{target}, CacheDir: t.TempDir()})
	if err = errors.Join(errWrite, errPublish, err); err != nil {
		t.Fatal(err)
	}
	return objects, dir
}

func TestALostClusterFileIsNotAnAbsentOne(t *testing.T) {
	without, _ := publishedFile(t, "other.yaml")
	if layers, err := StoreLayer(t.Context(), without); layers != nil || err != nil {
		t.Errorf("a publication without it: got %v and %v, want neither a layer nor an error", layers, err)
	}

	with, dir := publishedFile(t, ClusterFile)
	listed, _ := with.Manifest().Lookup(ClusterFile)
	if err := os.Remove(filepath.Join(dir, assets.ObjectKey(listed.SHA256))); err != nil {
		t.Fatal(err)
	}
	_, err := StoreLayer(t.Context(), with)
	if reason, _ := reasons.Of(err); reason != reasons.AssetMissing {
		t.Errorf("the store has lost it: got %v, want AssetMissing", err)
	}
}
