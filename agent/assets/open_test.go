package assets

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func newKey(t *testing.T) (public string, secret *minisign.PrivateKey) {
	t.Helper()
	p, s, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return p.String(), &s
}

func publishTo(t *testing.T, target Target, key *minisign.PrivateKey, files map[string][]byte) Result {
	t.Helper()
	result, err := Publish(t.Context(), PublishOptions{Dir: tree(t, files), Target: target, Key: key})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestSignature(t *testing.T) {
	public, secret := newKey(t)
	other, _ := newKey(t)
	files := map[string][]byte{"a": []byte("a")}
	signed, unsigned := store.NewPublicDir(filepath.Join(t.TempDir(), "s")), store.NewPublicDir(filepath.Join(t.TempDir(), "u"))
	publishTo(t, signed, secret, files)
	publishTo(t, unsigned, nil, files)
	open1 := func(key string, sources ...Source) (*Store, error) {
		return open(t, Options{Sources: sources, PublicKey: key})
	}
	if s, err := open1(public, signed); err != nil || !s.State().Signed {
		t.Errorf("the right key: %v", err)
	}
	if s, err := open1("untrusted comment: x\n"+public+"\n", signed); err != nil || !s.State().Signed {
		t.Errorf("the right key with its comment: %v", err)
	}
	if s, err := open1("", signed); err != nil || s.State().Signed {
		t.Errorf("no key: %v", err)
	}
	_, err := open1(other, signed)
	wantReason(t, err, reasons.ManifestSignatureInvalid, "signature is not made with the key", "--sign")
	_, err = open1(public, unsigned)
	wantReason(t, err, reasons.ManifestSignatureInvalid, "signature is missing", "--sign")
	_, err = open1("RWnonsense", signed)
	wantReason(t, err, reasons.ConfigInvalid, "minisign.pub")
	if s, err := open1(public, unsigned, signed); err != nil || s.State().Source != signed.String() {
		t.Errorf("the first source unsigned, the second signed: %v", err)
	}

	manifest := filepath.Join(pathOf(signed), storekey.Manifest)
	data, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(manifest, bytes.Replace(data, []byte(`"a"`), []byte(`"b"`), 1), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = open1(public, signed)
	wantReason(t, err, reasons.ManifestSignatureInvalid, storekey.Manifest)
}

// After each write of a publication, a reader finds the old or the new manifest, always with a matching signature.
func TestSignatureBetweenWrites(t *testing.T) {
	public, secret := newKey(t)
	origin := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
	first := publishTo(t, origin, secret, map[string][]byte{"a": []byte("1")})
	var seen []string
	watched := &watchedTarget{Target: origin, wrote: func() {
		s, err := open(t, Options{Sources: []Source{origin}, PublicKey: public})
		if err != nil {
			t.Fatalf("after write %d: %v", len(seen)+1, err)
		}
		seen = append(seen, s.State().Manifest)
	}}
	second := publishTo(t, watched, secret, map[string][]byte{"a": []byte("2")})
	was, now := first.Manifest, second.Manifest
	if !slices.Equal(seen, []string{was, was, was, now, now}) { // object, signature, the manifest by its digest; manifest, signature
		t.Errorf("manifests seen: %q; want %s, then %s", seen, was, now)
	}
}

type watchedTarget struct {
	Target
	wrote func()
}

func (w *watchedTarget) Ensure(ctx context.Context, key string, content store.Content) (bool, error) {
	defer w.wrote()
	return w.Target.Ensure(ctx, key, content)
}

func (w *watchedTarget) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	defer w.wrote()
	return w.Target.Put(ctx, key, data, was)
}

// unreachable is a source whose reads fail while err is set.
type unreachable struct {
	Source
	err error
}

func (u *unreachable) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if u.err != nil {
		return nil, u.err
	}
	return u.Source.Read(ctx, key, r)
}

func TestBootsFromCacheWhenStoreIsUnreachable(t *testing.T) {
	public, secret := newKey(t)
	origin := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
	publishTo(t, origin, secret, map[string][]byte{"a": []byte("a")})
	cache := t.TempDir()
	src := &unreachable{Source: origin}
	warm := opened(t, Options{Sources: []Source{src}, CacheDir: cache, PublicKey: public})
	fetched(t, warm, "a")
	synctest.Test(t, func(t *testing.T) {
		src.err = errors.New("no route to host")
		start := time.Now()
		s := opened(t, Options{Sources: []Source{src}, CacheDir: cache, PublicKey: public})
		if took := time.Since(start); took != 15*time.Second {
			t.Errorf("used the old manifest after %s, want 15 s", took)
		}
		if state := s.State(); state.Stale == "" || !state.Signed || state.Source != origin.String() {
			t.Errorf("state %+v", state)
		}
		if got := fetched(t, s, "a"); string(got) != "a" {
			t.Errorf("a = %q", got)
		}
		if freed, err := s.Prune(t.Context()); freed != 0 || err != nil {
			t.Errorf("a stale store pruned: %d, %v", freed, err)
		}
		src.err = store.ErrDenied
		if s := opened(t, Options{Sources: []Source{src}, CacheDir: cache, PublicKey: public}); s.State().Stale == "" {
			t.Error("denied, and not stale")
		}
	})
	refusals := []struct {
		name    string
		options Options
		err     error
		want    reasons.Reason
	}{
		{"nothing is published any more", Options{Sources: []Source{src}, PublicKey: public}, store.ErrAbsent, reasons.AssetMissing},
		{"another source", Options{Sources: []Source{&faulty{Source: src, name: "dir:///other"}}, PublicKey: public}, store.ErrDenied, reasons.StoreAccessDenied},
	}
	for _, r := range refusals {
		src.err = r.err
		r.options.CacheDir = cache
		_, err := open(t, r.options)
		wantReason(t, err, r.want)
	}
	other, _ := newKey(t)
	src.err = store.ErrDenied
	_, err := open(t, Options{Sources: []Source{src}, CacheDir: cache, PublicKey: other})
	wantReason(t, err, reasons.StoreAccessDenied)
	src.err = errors.New("no route to host")
	synctest.Test(t, func(t *testing.T) {
		_, err := Open(within(t, time.Minute), Options{Sources: []Source{src}, CacheDir: t.TempDir()})
		wantReason(t, err, reasons.StoreUnreachable, "no route to host", "security groups")
	})
}

func TestManifestOfTheFirstSourceThatHasOne(t *testing.T) {
	one := published(t, map[string][]byte{"a": []byte("one")})
	two := published(t, map[string][]byte{"a": []byte("two")})
	empty := store.NewPublicDir(t.TempDir())
	broken := store.NewPublicDir(tree(t, map[string][]byte{storekey.Manifest: []byte("{")}))
	for name, sources := range map[string][]Source{
		"missing before":     {empty, one, two},
		"broken before":      {broken, one, two},
		"unreachable before": {&unreachable{Source: two, err: errors.New("timeout")}, one},
		"in order":           {one, two},
	} {
		s := opened(t, Options{Sources: sources})
		if got, err := s.Read(t.Context(), "a"); err != nil || string(got) != "one" {
			t.Errorf("%s: a = %q, %v", name, got, err)
		}
	}
	s := opened(t, Options{Sources: []Source{two, one}, Authority: one})
	if got, err := s.Read(t.Context(), "a"); err != nil || string(got) != "one" {
		t.Errorf("a mirror preferred for objects decided what they are: a = %q, %v", got, err)
	}
	_, err := open(t, Options{Sources: []Source{empty, broken}})
	wantReason(t, err, reasons.AssetCorrupt, broken.String(), "publish")
	_, err = open(t, Options{Sources: []Source{empty}})
	wantReason(t, err, reasons.AssetMissing, empty.String(), "rekindle publish", "assets.unverified")
	_, err = open(t, Options{})
	wantReason(t, err, reasons.ConfigInvalid, "store: s3://")
	s = opened(t, Options{Sources: []Source{one}})
	_, err = s.Read(t.Context(), "b")
	wantReason(t, err, reasons.AssetMissing, "asset b", one.String(), "publish")
}
