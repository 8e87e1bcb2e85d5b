package assets

import (
	"errors"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestALostClusterFileIsNotAnAbsentOne(t *testing.T) {
	empty := store.NewPublicDir(t.TempDir())
	if data, err := (Entry{}).Cluster(t.Context(), empty); data != nil || err != nil {
		t.Errorf("a publication without it: got %q and %v, want neither", data, err)
	}

	with := Entry{Objects: []Object{{Path: storekey.Cluster, Size: 1, SHA256: sha256Of([]byte("\n"))}}}
	if _, err := with.Cluster(t.Context(), empty); err == nil || errors.Is(err, store.ErrAbsent) {
		t.Errorf("the store has lost it: got %v, want another error than store.ErrAbsent", err)
	}
}
