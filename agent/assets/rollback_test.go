package assets

import (
	"os"
	"path/filepath"
	"testing"

	"aead.dev/minisign"

	"rekindle/agent/store"
)

// A node that refuses a publication uses the previous one from its cache until another is published.
func TestRefused(t *testing.T) {
	public, secret := newKey(t)
	origin := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
	options := Options{Sources: []Source{origin}, PublicKey: public, CacheDir: t.TempDir()}
	publishTo(t, origin, secret, map[string][]byte{"a": []byte("good")})
	good, err := open(t, options)
	if err != nil {
		t.Fatal(err)
	}
	fetched(t, good, "a")
	if good.RollbackTarget() != "" {
		t.Errorf("kept %q before anything was", good.RollbackTarget())
	}
	if err := good.SaveRollbackTarget(); err != nil {
		t.Fatal(err)
	}

	publishTo(t, origin, secret, map[string][]byte{"a": []byte("bad")})
	bad, err := open(t, options)
	if err != nil {
		t.Fatal(err)
	}
	if got := fetched(t, bad, "a"); string(got) != "bad" {
		t.Errorf("a is %q before it is refused", got)
	}
	if _, err := bad.Prune(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(pathOf(origin), "objects")); err != nil { // a publisher may delete old objects
		t.Fatal(err)
	}
	options.Refused = bad.State().Manifest
	for _, what := range []string{"refused", "refused, and again"} {
		back, err := open(t, options)
		if err != nil {
			t.Fatal(err)
		}
		if got := fetched(t, back, "a"); string(got) != "good" || back.State().Refused != options.Refused || back.State().Manifest != good.State().Manifest {
			t.Errorf("%s: a is %q, %+v", what, got, back.State())
		}
	}

	publishTo(t, origin, secret, map[string][]byte{"a": []byte("mended")})
	mended, err := open(t, options)
	if err != nil {
		t.Fatal(err)
	}
	if got := fetched(t, mended, "a"); string(got) != "mended" || mended.State().Refused != "" {
		t.Errorf("mended: a is %q, %+v", got, mended.State())
	}
	if err := mended.SaveRollbackTarget(); err != nil {
		t.Fatal(err)
	}
	if freed, err := mended.Prune(t.Context()); err != nil || freed == 0 {
		t.Errorf("what was before stays when it is needed no longer: %d, %v", freed, err)
	}

	// A publication kept under a different key is not used for rollback.
	mended.key = new(minisign.PublicKey)
	if other, _ := newKey(t); mended.key.UnmarshalText([]byte(other)) != nil || mended.RollbackTarget() != "" {
		t.Error("kept under another key")
	}
}

// A new node can adopt an earlier publication that is healthy on other nodes. An unknown or modified manifest is rejected.
func TestAdopt(t *testing.T) {
	public, secret := newKey(t)
	origin := store.NewPublicDir(filepath.Join(t.TempDir(), "s"))
	good := publishTo(t, origin, secret, map[string][]byte{"a": []byte("good")})
	bad := publishTo(t, origin, secret, map[string][]byte{"a": []byte("bad")})
	options := Options{Sources: []Source{origin}, PublicKey: public, CacheDir: t.TempDir()}
	s, err := open(t, options)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Adopt(t.Context(), sha256Of([]byte("never published"))); err == nil || s.RollbackTarget() != "" {
		t.Errorf("a publication that never was: %v", err)
	}
	if err := s.Adopt(t.Context(), good.Manifest); err != nil {
		t.Fatal(err)
	}
	options.Refused = bad.Manifest
	if s, err = open(t, options); err != nil {
		t.Fatal(err)
	}
	if got := fetched(t, s, "a"); string(got) != "good" {
		t.Errorf("a is %q", got)
	}
	if err := os.WriteFile(filepath.Join(pathOf(origin), publicationKey(good.Manifest)), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Adopt(t.Context(), good.Manifest); err == nil {
		t.Error("a manifest that somebody changed is adopted")
	}
}
