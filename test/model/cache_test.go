package model

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/renameio/v2"
)

// cachedSearch returns the result of a search that must find nothing. A search takes minutes and depends only on the model, its options and
// spin, so the output of a complete search without errors is kept in the user's cache directory. Go's test cache would repeat all searches
// after every change to agent/etcd. The comparison with etcd.Decide is never cached.
func cachedSearch(t *testing.T, run run) result {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(cache, "rekindle", "model", searchKey(t, sources, run))
	if output, err := os.ReadFile(path); err == nil {
		t.Logf("cached in %s", path)
		return parseResult(string(output))
	}
	_, found := verify(t, run)
	if found.errors != "0" || !found.full {
		return found
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := renameio.WriteFile(path, []byte(found.output), 0o644); err != nil {
		t.Fatal(err)
	}
	return found
}

// searchKey hashes everything that a search's output depends on.
func searchKey(t *testing.T, model fs.FS, run run) string {
	t.Helper()
	sum := sha256.New()
	fmt.Fprintf(sum, "%q %q\n", command(t, t.TempDir(), "spin", "-V"), run.commands())
	files, err := fs.Glob(model, "*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		text, err := fs.ReadFile(model, name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(sum, "%s %q\n", name, text)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// A change to any file of the model, or to a search's options, starts a new search.
func TestSearchKey(t *testing.T) {
	tools(t)
	keys := map[string]bool{}
	for _, run := range right {
		keys[searchKey(t, sources, run)] = true
	}
	for _, name := range []string{"lineage.pml", "state.pml"} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, sources); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte("changed"), 0o644); err != nil {
			t.Fatal(err)
		}
		keys[searchKey(t, os.DirFS(dir), right[0])] = true
	}
	if want := len(right) + 2; len(keys) != want {
		t.Errorf("%d different keys, want %d", len(keys), want)
	}
}
