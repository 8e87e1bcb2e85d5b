package store

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/assets"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

// tree writes files to a new directory and returns it.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func newKey(t *testing.T) (public string, secret *minisign.PrivateKey) {
	t.Helper()
	p, s, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	return p.String(), &s
}

// publish publishes files without faults.
func (i *interceptor) publish(key *minisign.PrivateKey, files map[string]string) assets.Result {
	i.t.Helper()
	result, err := assets.Publish(i.t.Context(), assets.PublishOptions{Dir: tree(i.t, files), Target: i.direct().open(), Key: key})
	if err != nil {
		i.t.Error(err)
	}
	return result
}

// openAssets opens the store as a node does. It uses a new cache unless options names one.
func (i *interceptor) openAssets(options assets.Options) (*assets.Store, error) {
	source, err := assets.ParseSource("s3://"+bucket+"/"+i.prefix, func(string) *s3.Client { return i.client() }, nil)
	if err != nil {
		return nil, err
	}
	if options.Sources = []assets.Source{source}; options.CacheDir == "" {
		options.CacheDir = i.t.TempDir()
	}
	return assets.Open(i.t.Context(), options)
}

// delivers opens the store and checks that it holds files.
func (i *interceptor) delivers(options assets.Options, files map[string]string) *assets.Store {
	i.t.Helper()
	objects, err := i.openAssets(options)
	if err != nil {
		i.t.Fatal(err)
	}
	for path, want := range files {
		if got, err := objects.Read(i.t.Context(), path); err != nil || string(got) != want {
			i.t.Errorf("%s: %d bytes, want %d, error %v", path, len(got), len(want), err)
		}
	}
	return objects
}

// fill writes files to the store one by one, without a manifest.
func (i *interceptor) fill(files map[string]string) {
	i.t.Helper()
	for key, text := range files {
		_, version := i.object(key)
		if _, err := i.open().Put(i.t.Context(), key, []byte(text), version); err != nil {
			i.t.Fatal(err)
		}
	}
}

func wantReason(t *testing.T, err error, want reasons.Reason) {
	t.Helper()
	if got, _ := reasons.Of(err); err == nil || got != want {
		t.Errorf("reason %s, want %s: %v", got, want, err)
	}
}

// A new publication uploads only what changed and removes nothing.
func TestPublishPublications(t *testing.T) {
	newPlace(t, plain).onFakeClock(t, func(t *testing.T, i *interceptor) {
		public, secret := newKey(t)
		files := map[string]string{"a": "same", "copy": "same", "small": "s", "empty": "", "cluster.yaml": "cluster: one\n"}
		first := i.publish(secret, files)
		if first.Objects != 5 || first.Uploaded != 4 || first.Unchanged {
			t.Errorf("first publication: %+v", first)
		}
		if again := i.publish(secret, files); !again.Unchanged || again.Uploaded != 0 || again.Manifest != first.Manifest {
			t.Errorf("published again: %+v", again)
		}
		before, err := i.open().List(t.Context(), "", 0)
		if err != nil {
			t.Fatal(err)
		}
		files["small"], files["cluster.yaml"] = "t", "cluster: two\n"
		delete(files, "empty")
		if second := i.publish(secret, files); second.Uploaded != 2 || second.Unchanged {
			t.Errorf("second publication: %+v", second)
		}
		after, err := i.open().List(t.Context(), "", 0)
		if err != nil || slices.ContainsFunc(before, func(key string) bool { return !slices.Contains(after, key) }) {
			t.Errorf("keys before: %v, after: %v, error %v", before, after, err)
		}
		if got, _ := i.object("cluster.yaml"); string(got) != files["cluster.yaml"] {
			t.Errorf("cluster.yaml = %q", got)
		}
		i.delivers(assets.Options{PublicKey: public}, files)
		if _, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: tree(t, files), Target: i.open()}); err == nil || !strings.Contains(err.Error(), "--sign") {
			t.Errorf("unsigned over signed: %v", err)
		}
	})
}

// A publication is interrupted at each of its nine writes. Readers see a complete publication, and the next run sends nothing twice.
func TestPublishInterrupted(t *testing.T) {
	p := newPlace(t, plain)
	public, secret := newKey(t)
	files := map[string]string{"a": "two", "b": "b", "c": "3", "cluster.yaml": "2"}
	for writes := range 9 {
		p.onFakeClock(t, func(t *testing.T, i *interceptor) {
			i.publish(secret, map[string]string{"a": "1", "cluster.yaml": "1"})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			i.fault = on("PutObject", append(make([]fault, writes), func(*http.Request, func() *http.Response) (*http.Response, error) {
				cancel()
				return nil, ctx.Err()
			})...)
			first, err := assets.Publish(ctx, assets.PublishOptions{Dir: tree(t, files), Target: i.open(), Key: secret, Parallel: 1})
			if err == nil {
				t.Fatalf("it finished after %d writes", writes)
			}
			if err := i.delivers(assets.Options{PublicKey: public}, nil).Prefetch(t.Context(), "."); err != nil {
				t.Errorf("after %d writes: %v", writes, err)
			}
			if again := i.publish(secret, files); first.Uploaded+again.Uploaded != 4 {
				t.Errorf("after %d writes: %d objects sent, then %d", writes, first.Uploaded, again.Uploaded)
			}
			i.delivers(assets.Options{PublicKey: public}, files)
			if got, _ := i.object("cluster.yaml"); string(got) != "2" {
				t.Errorf("after %d writes and a repetition cluster.yaml = %q", writes, got)
			}
		})
	}
}

// The second of two concurrent publishers fails, unless both publish the same content.
func TestTwoPublishers(t *testing.T) {
	p := newPlace(t, plain)
	for _, filled := range []bool{false, true} {
		p.onFakeClock(t, func(t *testing.T, i *interceptor) {
			if filled {
				i.publish(nil, map[string]string{"a": "0"})
			}
			race := func(first, second string) error {
				i.fault = on("PutObject", func(r *http.Request, _ func() *http.Response) (*http.Response, error) {
					if strings.HasSuffix(r.URL.Path, "/manifest.json") {
						i.publish(nil, map[string]string{"a": first})
					}
					return nil, nil
				})
				_, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: tree(t, map[string]string{"a": second}), Target: i.open()})
				i.delivers(assets.Options{}, map[string]string{"a": first})
				return err
			}
			if err := race("first", "second"); !errors.Is(err, store.ErrConflict) || !strings.Contains(err.Error(), "run rekindle publish again") {
				t.Errorf("filled %t: %v, want store.ErrConflict", filled, err)
			}
			if err := race("same", "same"); err != nil {
				t.Errorf("filled %t, same content: %v", filled, err)
			}
		})
	}
}

// A prefix without a manifest is listed, its ETags identify the content, and the listing is cached.
func TestUnverifiedPrefix(t *testing.T) {
	newPlace(t, plain).onFakeClock(t, func(t *testing.T, i *interceptor) {
		kubelet, _ := io.ReadAll(storetest.Noise(1, assets.ChunkSize+5))
		files := map[string]string{"bin/kubelet": string(kubelet), "roles/b": "old", "empty": ""}
		i.fill(files)
		_, err := i.openAssets(assets.Options{})
		wantReason(t, err, reasons.AssetMissing)
		public, _ := newKey(t)
		_, err = i.openAssets(assets.Options{Unverified: true, PublicKey: public})
		wantReason(t, err, reasons.ManifestSignatureInvalid)

		options := assets.Options{CacheDir: t.TempDir(), Unverified: true}
		objects := i.delivers(options, files)
		if state := objects.State(); !state.Unverified || state.Objects != len(files) {
			t.Errorf("%+v", state)
		}
		_, err = objects.Lookup(t.Context(), "none")
		wantReason(t, err, reasons.AssetMissing)

		outdated := i.delivers(assets.Options{Unverified: true}, nil)
		files["roles/b"] = "new"
		i.fill(map[string]string{"roles/b": "new"})
		i.delivers(options, files)
		_, err = outdated.Read(t.Context(), "roles/b")
		wantReason(t, err, reasons.AssetCorrupt)

		i.fault = failWith(http.StatusForbidden, "AccessDenied")
		if i.delivers(options, files).State().Stale == "" {
			t.Error("the cached listing is not reported as stale")
		}
	})
}

// A node can read the store despite clock skew, for example after booting from a snapshot and before NTP syncs.
func TestClockSkew(t *testing.T) {
	p := newPlace(t, plain)
	if _, err := p.open("p").Upload(t.Context(), "a", strings.NewReader("a")); err != nil {
		t.Fatal(err)
	}
	for _, skew := range []time.Duration{16 * time.Hour, -20 * time.Minute} {
		p.ResetRequests()
		p.onSkewedClock(t, skew, func(_ *testing.T, i *interceptor) {
			i.prefix = "p"
			i.delivers(assets.Options{Unverified: true}, map[string]string{"a": "a"})
		})
		refused := 0
		for _, r := range p.Requests() {
			if r.Status == http.StatusForbidden {
				refused++
			}
		}
		if refused == 0 || refused > 2 {
			t.Errorf("off by %s: %d requests were refused", skew, refused)
		}
	}
}
