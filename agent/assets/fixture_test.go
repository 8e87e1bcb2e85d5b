package assets

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"
	"go.uber.org/goleak"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// tree writes files below a new directory and returns it.
func tree(t testing.TB, files map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	for path, data := range files {
		path = filepath.Join(dir, filepath.FromSlash(path))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// noise returns n pseudo-random bytes for a seed.
func noise(seed byte, n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // documented never to fail
	return data
}

// published returns a directory store with files published to it.
func published(t testing.TB, files map[string][]byte) *store.Dir {
	t.Helper()
	origin := store.NewPublicDir(filepath.Join(t.TempDir(), "store"))
	if _, err := Publish(t.Context(), PublishOptions{Dir: tree(t, files), Target: origin}); err != nil {
		t.Fatal(err)
	}
	return origin
}

// opened opens a store with timeouts suited to tests. It uses a new cache unless options names one.
func opened(t testing.TB, options Options) *Store {
	t.Helper()
	s, err := open(t, options)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func open(t testing.TB, options Options) (*Store, error) {
	t.Helper()
	if options.CacheDir == "" {
		options.CacheDir = t.TempDir()
	}
	return Open(t.Context(), options)
}

func fetched(t testing.TB, s *Store, path string) []byte {
	t.Helper()
	o, err := s.Lookup(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Fetch(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(s.File(o))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// pathOf returns the path of a directory store.
func pathOf(d *store.Dir) string { return strings.TrimPrefix(d.String(), "dir://") }

// version returns the files of a publication whose only file, "a", holds text.
func version(text string) map[string][]byte { return map[string][]byte{"a": []byte(text)} }

// serves checks that s has this version, and that its Stale contains stale, or is empty if stale is.
func serves(t *testing.T, s *Store, text, stale string) {
	t.Helper()
	if o, _ := s.Manifest().Lookup("a"); o.SHA256 != sha256Of([]byte(text)) {
		t.Errorf("publication %s does not have version %q", s.Publication(), text)
	}
	if got := s.State().Stale; !strings.Contains(got, stale) || (got == "") != (stale == "") {
		t.Errorf("Stale = %q, want %q", got, stale)
	}
}

func stored(t *testing.T, target Target, key string) []byte {
	t.Helper()
	data, _, err := target.Get(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func overwrite(t *testing.T, target Target, key string, data []byte) {
	t.Helper()
	if err := replace(t.Context(), target, key, data, always); err != nil {
		t.Fatal(err)
	}
}

// publishAsReleased publishes a manifest without a serial, and does not store it under its ID.
func publishAsReleased(t *testing.T, target Target, key *minisign.PrivateKey, files map[string][]byte) Result {
	t.Helper()
	m := &Manifest{Version: manifestVersion, Objects: opened(t, Options{Sources: []Source{published(t, files)}}).Manifest().Objects}
	data, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}

	for _, content := range files {
		overwrite(t, target, storekey.Object(sha256Of(content)), content)
	}
	overwrite(t, target, storekey.Manifest, data)
	if key != nil {
		signature := minisign.Sign(*key, data)
		overwrite(t, target, signedKey(data), signature)
		overwrite(t, target, storekey.Signature, signature)
	}
	return Result{Manifest: sha256Of(data)}
}
