package assets

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// hiccup fails its next reads, and then works again.
type hiccup struct {
	Source
	fails int
}

func (h *hiccup) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if h.fails > 0 {
		h.fails--
		return nil, errors.New("connection reset by peer")
	}
	return h.Source.Read(ctx, key, r)
}

// One failed request does not make a lagging mirror's manifest current.
func TestLaggingMirror(t *testing.T) {
	for name, failure := range map[string]error{"no answer": errors.New("connection reset"), "denied": store.ErrDenied} {
		t.Run(name, func(t *testing.T) {
			mirror, target := newTarget(t), newTarget(t)
			publishTo(t, mirror, nil, version("old"))
			publishTo(t, target, nil, version("old"))
			publishTo(t, target, nil, version("new"))
			origin := &unreachable{Source: target, err: failure}
			options := Options{Sources: []Source{mirror, origin}, Authority: origin, CacheDir: t.TempDir()}
			serves(t, opened(t, options), "old", failure.Error())
			if _, err := os.Stat(filepath.Join(options.CacheDir, lastFile)); err != nil {
				t.Errorf("an empty cache did not take the mirror's manifest: %v", err)
			}

			origin.err = nil
			current := opened(t, options)
			serves(t, current, "new", "")

			origin.err = failure
			serves(t, opened(t, options), "new", "older than the cached")

			publishTo(t, mirror, nil, version("ahead"))
			serves(t, opened(t, options), "ahead", failure.Error())
			if last, err := readCached(current.lastManifestPath()); last.id() != current.Publication().ID {
				t.Errorf("manifest.last is %s, %v; want %s", last.id(), err, current.Publication())
			}

			origin.err = store.ErrAbsent
			serves(t, opened(t, options), "ahead", "")
		})
	}
}

// A mirror with serials of its own does not overrule the store through the cache.
func TestStoreWinsOverCachedMirror(t *testing.T) {
	mirror, origin := newTarget(t), &hiccup{Source: published(t, version("store")), fails: 1}
	publishTo(t, mirror, nil, version("first"))
	publishTo(t, mirror, nil, version("mirror"))

	options := Options{Sources: []Source{mirror, origin}, Authority: origin, CacheDir: t.TempDir()}
	serves(t, opened(t, options), "mirror", "connection reset")
	serves(t, opened(t, options), "store", "")
}

// The add-ons' follower must not remember a mirror's manifest under the store's version.
func TestFollowerRecoversFromMirror(t *testing.T) {
	mirror := published(t, map[string][]byte{"a": []byte("old")})
	origin := &hiccup{Source: published(t, map[string][]byte{"a": []byte("new")}), fails: 1}
	f := Follow(Options{Sources: []Source{mirror, origin}, Authority: origin, CacheDir: t.TempDir()})
	var s *Store
	for range 3 {
		var err error
		if s, err = f.Current(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := string(fetched(t, s, "a")); got != "new" {
		t.Errorf("two polls after the store answered again, a = %q", got)
	}
}

// A node does not go back when somebody restores an earlier manifest.json, which needs no key.
func TestOlderSignedManifest(t *testing.T) {
	public, secret := newKey(t)
	for name, publishOld := range map[string]func(*testing.T, Target, *minisign.PrivateKey, map[string][]byte) Result{
		"with a serial": publishTo, "released": publishAsReleased,
	} {
		t.Run(name, func(t *testing.T) {
			origin := newTarget(t)
			first := publishOld(t, origin, secret, version("old"))
			old := stored(t, origin, storekey.Manifest)
			second := publishTo(t, origin, secret, version("new"))
			options := Options{Sources: []Source{origin}, Authority: origin, CacheDir: t.TempDir(), PublicKey: public}
			opened(t, options)

			overwrite(t, origin, storekey.Manifest, old)
			serves(t, opened(t, options), "new", "rekindle rollout undo")

			undo := PublishOptions{Target: origin, Key: secret, After: second.Publication.Serial}
			if _, err := Republish(t.Context(), undo, first.Manifest); err != nil {
				t.Fatal(err)
			}
			serves(t, opened(t, options), "old", "")
		})
	}
}

// A lower serial with a later time is a new publication.
func TestLowerSerialPublishedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, secret := newKey(t)
		origin := store.NewPublicDir(t.TempDir())
		options := Options{Sources: []Source{origin}, CacheDir: t.TempDir(), PublicKey: public}
		publishTo(t, origin, secret, version("one"))
		publishTo(t, origin, secret, version("two"))
		opened(t, options)

		time.Sleep(time.Second)
		if err := os.RemoveAll(pathOf(origin)); err != nil {
			t.Fatal(err)
		}
		publishTo(t, origin, secret, version("rebuilt"))
		serves(t, opened(t, options), "rebuilt", "")

		time.Sleep(time.Second)
		publishAsReleased(t, origin, secret, version("released"))
		s := opened(t, options)
		serves(t, s, "released", "")
		if got := s.Publication(); got.Serial != 0 || !got.Time.Equal(time.Now()) {
			t.Errorf("got %d at %s, want no serial and the signature's time", got.Serial, got.Time)
		}
	})
}

func TestOpenByID(t *testing.T) {
	public, secret := newKey(t)
	target := newTarget(t)
	first := publishTo(t, target, secret, version("one"))
	second := publishTo(t, target, secret, version("two"))
	origin := &unreachable{Source: target}
	options := Options{Sources: []Source{origin}, CacheDir: t.TempDir(), PublicKey: public}
	last := opened(t, options).lastManifestPath()

	options.Publication = first.Manifest
	serves(t, opened(t, options), "one", "")
	if cached, err := readCached(last); cached.id() != second.Manifest {
		t.Errorf("manifest.last is %s, %v; want %s", cached.id(), err, second.Manifest)
	}

	origin.err = store.ErrDenied
	for _, want := range []Publication{first.Publication, second.Publication} {
		options.Publication = want.ID
		if s := opened(t, options); s.Publication() != want || s.State().Stale != "" {
			t.Errorf("from the cache: %s, %+v; want %s", s.Publication(), s.State(), want)
		}
	}

	// A cache of the first two releases has only manifest.kept and manifest.last.
	kept := filepath.Join(options.CacheDir, keptFile)
	byID := filepath.Join(options.CacheDir, manifestsDir)
	if err := errors.Join(os.Rename(filepath.Join(byID, first.Manifest), kept), os.RemoveAll(byID)); err != nil {
		t.Fatal(err)
	}
	if got := Kept(options.CacheDir); got != first.Manifest || Kept(t.TempDir()) != "" {
		t.Errorf("Kept = %q, want %s", got, first.Manifest)
	}
	for _, options.Publication = range []string{first.Manifest, second.Manifest} {
		opened(t, options)
	}

	options.PublicKey, _ = newKey(t)
	_, err := open(t, options)
	wantReason(t, err, reasons.StoreAccessDenied)
	origin.err = nil
	_, err = open(t, options)
	wantReason(t, err, reasons.ManifestSignatureInvalid)
}

func TestOpenByIDChecksTheDigest(t *testing.T) {
	origin, mirror := newTarget(t), newTarget(t)
	first := publishTo(t, origin, nil, version("one"))
	overwrite(t, mirror, storekey.Manifest, stored(t, origin, storekey.Manifest))
	publishTo(t, origin, nil, version("two"))
	overwrite(t, origin, storekey.Publication(first.Manifest), stored(t, origin, storekey.Manifest))

	_, err := open(t, Options{Sources: []Source{origin}, Publication: first.Manifest})
	wantReason(t, err, reasons.AssetCorrupt, "sha256 mismatch")
	_, err = open(t, Options{Sources: []Source{origin}, Publication: zeros, Unverified: true})
	wantReason(t, err, reasons.AssetMissing)

	flaky := &hiccup{Source: mirror, fails: 1}
	serves(t, opened(t, Options{Sources: []Source{flaky, origin}, Authority: origin, Publication: first.Manifest}), "one", "")
}
