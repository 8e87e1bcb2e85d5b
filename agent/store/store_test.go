package store_test

import (
	"errors"
	"os"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

func TestDir(t *testing.T) {
	storetest.Run(t, func(t *testing.T) store.Records { return store.NewDir(t.TempDir()) })
}

func TestDirIsUnknownWhenUnmounted(t *testing.T) {
	records := store.NewDir(t.TempDir() + "/unmounted")
	if _, _, err := records.Get(t.Context(), "lineage.json"); err == nil || errors.Is(err, store.ErrAbsent) {
		t.Errorf("error %v: a store that is not there was taken for an empty one", err)
	}
	if _, err := records.List(t.Context(), "etcd/", 1); err == nil {
		t.Error("a store that is not there lists nothing, without an error")
	}
}

func TestDirRefusesToLeave(t *testing.T) {
	records := store.NewDir(t.TempDir())
	for _, key := range []string{"../x", "/etc/passwd", "a//b", ""} {
		if _, err := records.Put(t.Context(), key, []byte("x"), ""); err == nil {
			t.Errorf("wrote %q", key)
		}
	}
}

func TestTooLarge(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/big", make([]byte, store.MaxRecord+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := store.NewDir(dir).Get(t.Context(), "big"); err == nil || errors.Is(err, store.ErrAbsent) {
		t.Errorf("error %v", err)
	}
}
