package assets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/needs"
)

// newTarget returns an empty directory store. test/lab/store publishes to S3.
func newTarget(t *testing.T) Target {
	return store.NewPublicDir(filepath.Join(t.TempDir(), "not", "yet", "there"))
}

func TestPublish(t *testing.T) {
	target := newTarget(t)
	keys := func() []string {
		keys, err := target.List(t.Context(), "", 0)
		if err != nil {
			t.Fatal(err)
		}
		return keys
	}
	public, secret := newKey(t)
	files := map[string][]byte{
		"bin/big": noise(1, 2*ChunkSize+ChunkSize+1), "bin/copy": noise(1, 2*ChunkSize+ChunkSize+1),
		"small": []byte("s"), "empty": {}, "cluster.yaml": []byte("cluster: one\n"),
	}
	first := publishTo(t, target, secret, files)
	if first.Objects != 5 || first.Uploaded != 4 || first.Unchanged {
		t.Errorf("first publication: %+v", first)
	}
	if again := publishTo(t, target, secret, files); !again.Unchanged || again.Uploaded != 0 || again.Manifest != first.Manifest {
		t.Errorf("published again: %+v", again)
	}
	before := keys()
	files["small"], files["cluster.yaml"] = []byte("t"), []byte("cluster: two\n")
	delete(files, "empty")
	if second := publishTo(t, target, secret, files); second.Uploaded != 2 || second.Unchanged {
		t.Errorf("second publication: %+v", second)
	}
	for _, key := range before {
		if !slices.Contains(keys(), key) {
			t.Errorf("%s is gone", key)
		}
	}
	if got, _, err := target.Get(t.Context(), storekey.Cluster); err != nil || !bytes.Equal(got, files[storekey.Cluster]) {
		t.Errorf("cluster.yaml = %q, %v", got, err)
	}
	s := opened(t, Options{Sources: []Source{target}, PublicKey: public})
	for path, want := range files {
		if !bytes.Equal(fetched(t, s, path), want) {
			t.Errorf("%s is not what was published", path)
		}
	}
	if _, err := Publish(t.Context(), PublishOptions{Dir: tree(t, files), Target: target}); err == nil || !strings.Contains(err.Error(), "--sign") {
		t.Errorf("unsigned over signed: %v", err)
	}
}

// cutTarget cancels the publisher's context after a number of writes, as a signal would.
type cutTarget struct {
	Target
	left atomic.Int64
	kill context.CancelFunc
}

func (c *cutTarget) Ensure(ctx context.Context, key string, content store.Content) (bool, error) {
	if c.left.Add(-1) < 0 {
		c.kill()
		return false, context.Canceled
	}
	return c.Target.Ensure(ctx, key, content)
}

func (c *cutTarget) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if c.left.Add(-1) < 0 {
		c.kill()
		return "", context.Canceled
	}
	return c.Target.Put(ctx, key, data, was)
}

// TestPublishInterrupted stops a publication after every one of its writes: readers see the old one or the new one, and
// the next run sends nothing twice.
func TestPublishInterrupted(t *testing.T) {
	old := map[string][]byte{"a": []byte("1"), storekey.Cluster: []byte("1")}
	files := map[string][]byte{"a": []byte("two"), "b": []byte("b"), "c": []byte("3"), storekey.Cluster: []byte("2")}
	dir := tree(t, files)
	public, secret := newKey(t)
	for writes := int64(0); ; writes++ {
		target := newTarget(t)
		publishTo(t, target, secret, old)
		ctx, kill := context.WithCancel(t.Context())
		defer kill()
		cut := &cutTarget{Target: target, kill: kill}
		cut.left.Store(writes)
		sent, err := Publish(ctx, PublishOptions{Dir: dir, Target: cut, Key: secret, Parallel: 1})
		if err == nil {
			if writes != 9 {
				t.Errorf("a publication took %d writes, want 4 objects, 2 signatures, a manifest to return to, manifest and cluster.yaml", writes)
			}
			return
		}
		s := opened(t, Options{Sources: []Source{target}, PublicKey: public})
		if err := s.Prefetch(t.Context(), "."); err != nil {
			t.Errorf("after %d writes: %v", writes, err)
		}
		again, err := Publish(t.Context(), PublishOptions{Dir: dir, Target: target, Key: secret})
		if err != nil || sent.Uploaded+again.Uploaded != 4 {
			t.Errorf("after %d writes: %d objects sent, then %d, %v", writes, sent.Uploaded, again.Uploaded, err)
		}
		if s := opened(t, Options{Sources: []Source{target}, PublicKey: public}); s.State().Manifest != again.Manifest {
			t.Errorf("after %d writes and a repetition the old manifest governs", writes)
		}
		if got, _, err := target.Get(t.Context(), storekey.Cluster); string(got) != "2" {
			t.Errorf("after %d writes and a repetition cluster.yaml = %q, %v", writes, got, err)
		}
	}
}

// racedTarget runs another publisher just before the manifest is replaced.
type racedTarget struct {
	Target
	before func()
}

func (r *racedTarget) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if key == storekey.Manifest && r.before != nil {
		before := r.before
		r.before = nil
		before()
	}
	return r.Target.Put(ctx, key, data, was)
}

func TestTwoPublishers(t *testing.T) {
	for _, start := range []string{"empty", "filled"} {
		target := newTarget(t)
		if start == "filled" {
			publishTo(t, target, nil, map[string][]byte{"a": []byte("0")})
		}
		var theirs Result
		raced := &racedTarget{target, func() { theirs = publishTo(t, target, nil, map[string][]byte{"a": []byte("theirs")}) }}
		_, err := Publish(t.Context(), PublishOptions{Dir: tree(t, map[string][]byte{"a": []byte("ours")}), Target: raced})
		if !errors.Is(err, store.ErrConflict) || !strings.Contains(err.Error(), "run rekindle publish again") {
			t.Errorf("%s store: %v, want store.ErrConflict", start, err)
		}
		if s := opened(t, Options{Sources: []Source{target}}); s.State().Manifest != theirs.Manifest {
			t.Errorf("%s store: the first publication was overwritten", start)
		}
		// Identical content from two publishers is not a conflict, because a lost response looks the same.
		raced.before = func() { publishTo(t, target, nil, map[string][]byte{"a": []byte("same")}) }
		if _, err := Publish(t.Context(), PublishOptions{Dir: tree(t, map[string][]byte{"a": []byte("same")}), Target: raced}); err != nil {
			t.Errorf("%s store, same content: %v", start, err)
		}
	}
}

func TestPublishRefuses(t *testing.T) {
	outside := tree(t, map[string][]byte{"secret": nil})
	for name, prepare := range map[string]func(dir string) error{
		"a link out":         func(dir string) error { return os.Symlink(outside+"/secret", dir+"/link") },
		"a dangling link":    func(dir string) error { return os.Symlink("nothing", dir+"/link") },
		"a directory link":   func(dir string) error { return os.Symlink("sub", dir+"/link") },
		"a private key":      func(dir string) error { return os.MkdirAll(dir+"/pki/private", 0o755) },
		"a store":            func(dir string) error { return os.WriteFile(dir+"/manifest.json", nil, 0o644) },
		"an impossible name": func(dir string) error { return os.WriteFile(dir+"/a\nb", nil, 0o644) },
	} {
		dir := tree(t, map[string][]byte{"a": []byte("a"), "sub/b": []byte("b")})
		if err := prepare(dir); err != nil {
			t.Fatal(err)
		}
		target := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
		if _, err := Publish(t.Context(), PublishOptions{Dir: dir, Target: target}); err == nil {
			t.Errorf("%s was published", name)
		}
		if _, err := os.Stat(pathOf(target)); err == nil {
			t.Errorf("%s: something was written", name)
		}
	}
	dir := tree(t, map[string][]byte{"sub/b": []byte("b")})
	if err := os.Symlink("sub/b", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	target := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
	if _, err := Publish(t.Context(), PublishOptions{Dir: dir, Target: target}); err != nil {
		t.Fatal(err)
	}
	if got := fetched(t, opened(t, Options{Sources: []Source{target}}), "link"); string(got) != "b" {
		t.Errorf("a link inside the directory was published as %q", got)
	}
}

func TestPublishProgress(t *testing.T) {
	var last Progress
	done := map[string]int64{}
	dir := tree(t, map[string][]byte{"a": noise(1, ChunkSize+1), "b": []byte("b")})
	_, err := Publish(t.Context(), PublishOptions{Dir: dir, Target: store.NewPublicDir(t.TempDir()), Progress: func(p Progress) {
		if p.Phase == last.Phase && p.Done < last.Done || p.Done > p.Total {
			t.Errorf("progress went from %+v to %+v", last, p)
		}
		last, done[p.Phase] = p, p.Done
	}})
	if want := int64(ChunkSize + 2); err != nil || done["hash"] != want || done["upload"] != want {
		t.Errorf("progress ended at %v, %v", done, err)
	}
}

func TestSecretKey(t *testing.T) {
	needs.Time(t)
	_, secret := newKey(t)
	plain, err := secret.MarshalText()
	if err != nil {
		t.Fatal(err)
	}
	dir := tree(t, map[string][]byte{"plain": plain, "other": []byte("x")})
	never := func() (string, error) { t.Error("asked for a password"); return "", nil }
	if key, err := SecretKey(dir+"/plain", never); err != nil || !key.Equal(*secret) {
		t.Errorf("plain: %v", err)
	}
	if _, err := SecretKey(dir+"/other", never); err == nil {
		t.Error("nonsense was taken for a key")
	}
	noTerminal := errors.New("no terminal")
	if _, err := SecretKey("testdata/locked.key", func() (string, error) { return "", noTerminal }); !errors.Is(err, noTerminal) {
		t.Errorf("a key with a password, and no password: %v", err)
	}
	if underRace() {
		return // scrypt takes half a minute under the race detector
	}
	if _, err := SecretKey("testdata/locked.key", func() (string, error) { return "pass", nil }); err != nil {
		t.Error(err)
	}
	if _, err := SecretKey("testdata/locked.key", func() (string, error) { return "wrong", nil }); err == nil {
		t.Error("a wrong password was taken")
	}
}

func TestPastedSecretKey(t *testing.T) {
	_, secret := newKey(t)
	plain, err := secret.MarshalText()
	if err != nil {
		t.Fatal(err)
	}

	for format, valid := range map[string]bool{
		"\r\n%s\r\n": true, "# prod\n%s\n# end\n": true, "  %s \n": true, "\ufeff%s": true, "%[1]s\n%[1]s": false,
	} {
		dir := tree(t, map[string][]byte{"key": fmt.Appendf(nil, format, plain)})
		key, err := SecretKey(dir+"/key", nil)
		if got := err == nil && key.Equal(*secret); got != valid {
			t.Errorf("%q: accepted %t (%v), want %t", format, got, err, valid)
		}
	}
}

func underRace() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
