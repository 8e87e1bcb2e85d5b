package assets

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"strings"
	"testing"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

func TestUnverifiedPrefix(t *testing.T) {
	files := map[string][]byte{"bin/kubelet": noise(1, ChunkSize+5), "roles/b": []byte("bb"), "empty": {}}
	for name, create := range sourceKinds {
		t.Run(name, func(t *testing.T) {
			src := create(t, files)
			_, err := open(t, Options{Sources: []Source{src}})
			wantReason(t, err, reasons.AssetMissing, "assets.unverified")
			public, _ := newKey(t)
			_, err = open(t, Options{Sources: []Source{src}, Unverified: true, PublicKey: public})
			wantReason(t, err, reasons.ManifestSignatureInvalid)

			cache := t.TempDir()
			s := opened(t, Options{Sources: []Source{src}, CacheDir: cache, Unverified: true})
			if !s.State().Unverified {
				t.Error("status does not say that nothing is verified")
			}
			for path, want := range files {
				if got := fetched(t, s, path); !bytes.Equal(got, want) {
					t.Errorf("%s: %d bytes, want %d", path, len(got), len(want))
				}
			}
			_, err = s.Lookup(t.Context(), "none")
			wantReason(t, err, reasons.AssetMissing, "asset none")
			if got := len(s.Manifest().Objects); got != len(files) {
				t.Errorf("%d objects are known, want %d", got, len(files))
			}
			s = opened(t, Options{Sources: []Source{&unreachable{src, store.ErrDenied}}, CacheDir: cache, Unverified: true})
			if s.State().Stale == "" || !bytes.Equal(fetched(t, s, "roles/b"), files["roles/b"]) {
				t.Error("the listing of last time is of no use")
			}
		})
	}
}

func TestUnverifiedSeesNewContent(t *testing.T) {
	cache, src := t.TempDir(), store.NewPublicDir(t.TempDir())
	put := func(text string) {
		if err := store.Change(t.Context(), src, "a", func([]byte) ([]byte, error) { return []byte(text), nil }); err != nil {
			t.Fatal(err)
		}
	}
	put("old")
	s := opened(t, Options{Sources: []Source{src}, CacheDir: cache, Unverified: true})
	if got := fetched(t, s, "a"); string(got) != "old" {
		t.Errorf("a = %q", got)
	}
	put("new")
	fresh := opened(t, Options{Sources: []Source{src}, CacheDir: cache, Unverified: true})
	if got := fetched(t, fresh, "a"); string(got) != "new" {
		t.Errorf("a = %q, want the new content", got)
	}
	// A store that was opened before the change: what it listed is gone, and it must not take the one for the other.
	s.cache = opened(t, Options{Sources: []Source{src}, Unverified: true}).cache
	o, _ := s.Manifest().Lookup("a")
	wantReason(t, s.Fetch(t.Context(), o), reasons.AssetCorrupt, "changed")
}

// flakyListing fails the first listing.
type flakyListing struct {
	Source
	failed bool
}

func (f *flakyListing) All(ctx context.Context, prefix string) iter.Seq2[store.Blob, error] {
	if f.failed {
		return f.Source.All(ctx, prefix)
	}
	f.failed = true
	return func(yield func(store.Blob, error) bool) { yield(store.Blob{}, errors.New("connection reset by peer")) }
}

func TestUnverifiedRetriesTheListing(t *testing.T) {
	src := &flakyListing{Source: store.NewPublicDir(tree(t, map[string][]byte{"a": []byte("b")}))}
	if s := opened(t, Options{Sources: []Source{src}, Unverified: true}); len(s.Manifest().Objects) != 1 {
		t.Errorf("objects: %v", s.Manifest().Objects)
	}
}

func TestUnverifiedPrefersAManifest(t *testing.T) {
	origin := published(t, map[string][]byte{"a": []byte("a")})
	s := opened(t, Options{Sources: []Source{store.NewPublicDir(tree(t, map[string][]byte{"a": []byte("b")})), origin}, Unverified: true})
	if state := s.State(); state.Unverified || state.Source != origin.String() {
		t.Errorf("state %+v, want the verified source", state)
	}
	odd := store.NewPublicDir(tree(t, map[string][]byte{`back\slash`: nil, "fine": nil, strings.Repeat("n", 200): nil}))
	if s := opened(t, Options{Sources: []Source{odd}, Unverified: true}); len(s.Manifest().Objects) != 2 {
		t.Errorf("objects %+v, want the odd one ignored", s.Manifest().Objects)
	}
}

func TestAMirrorsListingReplacesNoManifestInAnOutage(t *testing.T) {
	origin := &unreachable{Source: published(t, map[string][]byte{"a": []byte("a")})}
	options := Options{Sources: []Source{store.NewPublicDir(t.TempDir()), origin}, Authority: origin, CacheDir: t.TempDir(), Unverified: true}
	want := opened(t, options).Publication()

	origin.err = errors.New("connection reset by peer")
	if s := opened(t, options); s.Publication() != want || s.State().Stale == "" {
		t.Errorf("got %+v, want publication %s, and stale", s.State(), want)
	}
}
