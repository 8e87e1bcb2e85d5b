package assets

import (
	"os"
	"path/filepath"
	"testing"
)

func TestPruneKeepsPublications(t *testing.T) {
	origin := newTarget(t)
	options := Options{Sources: []Source{origin}, CacheDir: t.TempDir()}
	stores := map[string]*Store{}
	for _, name := range []string{"gone", "kept", "named", "own", "last"} {
		publishTo(t, origin, nil, version(name))
		stores[name] = opened(t, options)
		fetched(t, stores[name], "a")
	}
	own, named := stores["own"], stores["named"].Publication().ID
	kept := filepath.Join(options.CacheDir, keptFile)
	if err := own.save(kept, stores["kept"].found); err != nil {
		t.Fatal(err)
	}
	check := func(gone map[string]bool) {
		t.Helper()
		for name, s := range stores {
			_, err := os.Stat(filepath.Join(options.CacheDir, manifestsDir, s.Publication().ID))
			if has := s.cache.has(s.Manifest().Objects[0]); has == gone[name] || (err == nil) == gone[name] {
				t.Errorf("%s: has its object: %t, manifest: %v; want gone: %t", name, has, err, gone[name])
			}
		}
	}

	if freed, err := own.Prune(t.Context(), zeros); freed != 0 || err == nil {
		t.Errorf("with an unknown publication to keep: %d, %v; want an error", freed, err)
	}
	check(nil)

	if _, err := own.Prune(t.Context(), named, ""); err != nil {
		t.Fatal(err)
	}
	check(map[string]bool{"gone": true})

	if err := os.Remove(kept); err != nil {
		t.Fatal(err)
	}
	if _, err := own.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	check(map[string]bool{"gone": true, "kept": true, "named": true})
}
