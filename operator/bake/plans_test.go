package bake

import (
	"os"
	"path/filepath"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

func TestALostClusterFileIsNotAnAbsentOne(t *testing.T) {
	from, without := t.TempDir(), t.TempDir()
	fill(t, from, map[string]string{"other.yaml": "cluster: prod\n"})
	if _, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: from, Target: store.NewPublicDir(without)}); err != nil {
		t.Fatal(err)
	}
	if _, err := Plans(t.Context(), open(t, without, t.TempDir()), nil, nil, nil); err != nil {
		t.Errorf("a publication without it: got %v, want no error", err)
	}

	mirror, _ := published(t)
	objects := open(t, mirror, t.TempDir())
	listed, _ := objects.Manifest().Lookup(node.ClusterFile)
	if err := os.Remove(filepath.Join(mirror, assets.ObjectKey(listed.SHA256))); err != nil {
		t.Fatal(err)
	}
	_, err := Plans(t.Context(), objects, nil, nil, nil)
	if reason, _ := reasons.Of(err); reason != reasons.AssetMissing {
		t.Errorf("the store has lost it: got %v, want AssetMissing", err)
	}
}
