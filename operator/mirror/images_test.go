package mirror

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strconv"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/operator/directory/layout"
)

// shelf is a registry's content, by digest or tag.
type shelf map[string][]byte

func (s shelf) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	data, has := s[path.Base(r.URL.Path)]
	if !has {
		http.NotFound(w, r)
		return
	}
	var typed struct{ MediaType string }
	_ = json.Unmarshal(data, &typed) // a layer has none
	if typed.MediaType != "" {
		w.Header().Set("Content-Type", typed.MediaType)
	}
	w.Header().Set("Docker-Content-Digest", digest.FromBytes(data).String())
	w.Header().Set("Content-Length", strconv.Itoa(len(data)))
	_, _ = w.Write(data)
}

func (s shelf) put(mediaType string, value any) ocispec.Descriptor {
	data, _ := json.Marshal(value) // all of them encode
	s[digest.FromBytes(data).String()] = data
	return ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data))}
}

// manifest stores an image of one layer. platform is ARCH, ARCH/VARIANT or "".
func (s shelf) manifest(layer, platform string) ocispec.Descriptor {
	d := s.put(ocispec.MediaTypeImageManifest, ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2},
		MediaType: ocispec.MediaTypeImageManifest, Config: s.put(ocispec.MediaTypeImageConfig, ocispec.Platform{OS: "linux", Architecture: "amd64"}),
		Layers: []ocispec.Descriptor{s.put(ocispec.MediaTypeImageLayer, layer)}})
	if arch, variant, _ := strings.Cut(platform, "/"); arch != "" {
		d.Platform = &ocispec.Platform{OS: "linux", Architecture: arch, Variant: variant}
	}
	return d
}

func TestAllManifestsOfThePlatformAreGathered(t *testing.T) {
	s := shelf{}
	wanted := []ocispec.Descriptor{s.manifest("gzip", "amd64"), s.manifest("zstd", "amd64"), s.manifest("for all", "")}
	others := []ocispec.Descriptor{s.manifest("arm", "arm64"), s.manifest("newer processors", "amd64/v3")}
	root := s.put(ocispec.MediaTypeImageIndex, ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2},
		MediaType: ocispec.MediaTypeImageIndex, Manifests: append(others, wanted...)})
	s["1"] = s[root.Digest.String()]
	server := httptest.NewServer(s)
	defer server.Close()

	dir, name := t.TempDir(), server.Listener.Addr().String()+"/web:1"
	pull := func() (*layout.Layout, layout.Image) {
		if err := Edit(Options{Dir: dir, Parallel: 1}, func(e Editor) error { return e.Pull(t.Context(), name, "") }); err != nil {
			t.Fatal(err)
		}
		l, err := layout.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		image, err := l.Describe(root.Digest)
		if err != nil {
			t.Fatal(err)
		}
		return l, image
	}

	l, image := pull()
	got := fmt.Sprint(l.Has(wanted[0]), l.Has(wanted[1]), l.Has(wanted[2]), l.Has(others[0]), l.Has(others[1]), image.RunsOn("amd64"), len(image.Blobs))
	if want := "true true true false false true 8"; got != want {
		t.Fatalf("got %s for the five manifests, whether it runs, and its blobs; want %s", got, want)
	}

	// Earlier releases took only the first. Such a directory can still be published, with a warning.
	if err := os.Remove(l.File(wanted[1].Digest)); err != nil {
		t.Fatal(err)
	}
	image, err := l.Describe(root.Digest)
	if flaw, _ := image.Flaw([]string{"amd64"}); err != nil || image.RunsOn("amd64") || !strings.Contains(flaw, "lacks a part") {
		t.Errorf("got %v and the flaw %q, want no error, and that it lacks a part", err, flaw)
	}
	if _, image = pull(); !image.RunsOn("amd64") {
		t.Error("it is incomplete after another pull")
	}
}
