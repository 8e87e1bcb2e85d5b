package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
)

func TestWhichPublicationDecides(t *testing.T) {
	s := newScene(t, map[string]string{"moved": "a", "removed": "b"})
	serves := func(want map[string]string) {
		t.Helper()
		for tag, layer := range want {
			code, got := s.get("manifests/"+tag, "")
			_, blob := s.get(blobPath(layer), "")
			if layer == "" && code != http.StatusNotFound || layer != "" && (got != manifestOf(layer) || blob != layer) {
				t.Errorf("%s: got %d %s with %q, want the layer %q", tag, code, got, blob, layer)
			}
		}
	}
	serves(map[string]string{"moved": "a", "new": ""})

	first, added := s.Own(), s.publish(map[string]string{"moved": "a", "removed": "b", "addon": "c"})
	s.addons.Store(added.Publication().ID)
	newest := s.publish(map[string]string{"moved": "d", "new": "e"})
	serves(map[string]string{"moved": "a", "removed": "b", "addon": "c", "new": "e"})
	if catalog.Moved(first.Manifest(), added.Manifest()) || !catalog.Moved(first.Manifest(), newest.Manifest()) {
		t.Error("want a turn for the moved tag, and none for the new one")
	}

	s.own.Store(newest)
	s.addons.Store(newest.Publication().ID)
	serves(map[string]string{"moved": "d", "removed": ""})
	s.own.Store(first)
	serves(map[string]string{"moved": "a"})
}

func largeLayer() string {
	data := make([]byte, 2*assets.ChunkSize+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return string(data)
}

// More chunks are wanted than there are buffers.
func TestRangesSideBySideOnABadLink(t *testing.T) {
	layer := largeLayer()
	s, path := newScene(t, map[string]string{"1": layer}), blobPath(layer)
	s.source.failures.Store(3)

	var pulls sync.WaitGroup
	const chunk = assets.ChunkSize
	for header, want := range map[string]string{
		"": layer, "bytes=0-1,5-6": layer, "bytes=1-": layer[1:], "bytes=-5": layer[len(layer)-5:], "bytes=3-99999999999": layer[3:],
		fmt.Sprintf("bytes=%d-%d", chunk-1, chunk): layer[chunk-1 : chunk+1], fmt.Sprintf("bytes=%d-", 2*chunk): layer[2*chunk:],
	} {
		pulls.Go(func() {
			if code, got := s.get(path, header); got != want || (code == http.StatusOK) != (want == layer) {
				t.Errorf("%q: got %d with %d bytes, want %d others", header, code, len(got), len(want))
			}
		})
	}
	pulls.Wait()
	if code, _ := s.get(path, fmt.Sprintf("bytes=%d-", len(layer))); code != http.StatusRequestedRangeNotSatisfiable {
		t.Errorf("beyond the end: got %d, want 416", code)
	}
}

func TestNoDamagedByteIsSent(t *testing.T) {
	layer := largeLayer()
	s, path := newScene(t, map[string]string{"1": layer}), blobPath(layer)
	damaged, file := []byte(layer), filepath.Join(s.dir, assets.ObjectKey(digest.FromString(layer).Encoded()))
	damaged[assets.ChunkSize+7] ^= 1
	s.must(errors.Join(os.Remove(file), os.WriteFile(file, damaged, 0o644)))
	if _, got := s.get(path, ""); got != layer[:assets.ChunkSize] {
		t.Errorf("got %d bytes, want the first chunk", len(got))
	}

	s.must(os.Remove(file))
	for range bufferCount + 1 { // none may keep its buffer
		if code, _ := s.get(path, ""); code != http.StatusBadGateway {
			t.Errorf("a lost blob: got %d, want 502", code)
		}
	}
}

func TestKnownTagNeedsNoStore(t *testing.T) {
	s := newScene(t, map[string]string{"1": "a"})
	s.get("manifests/1", "")
	s.source.failures.Store(1 << 30)
	if _, got := s.get("manifests/1", ""); got != manifestOf("a") {
		t.Errorf("got %s, want the manifest", got)
	}
}

func TestPortStaysOpenBetweenRuns(t *testing.T) {
	s := newScene(t, map[string]string{"1": "a"})
	s.stop()
	early, err := net.Dial("tcp", s.Address.String())
	s.must(err)
	defer early.Close()
	fmt.Fprint(early, "GET /v2/ HTTP/1.0\r\n\r\n")

	s.start()
	if got, _ := io.ReadAll(early); !strings.Contains(string(got), "200 OK") {
		t.Errorf("got %q, want 200", got)
	}
}

func FuzzRequest(f *testing.F) {
	for _, path := range []string{blobPath("secret"), "manifests/" + digest.FromString("secret").String(), "manifests/../../../addons/secret.yaml", blobPath("a")} {
		f.Add(path, "bytes=-0")
		f.Add(path, "")
	}
	f.Fuzz(func(t *testing.T, path, byteRange string) {
		s := newScene(t, map[string]string{"1": "a"})
		h := NewHandler(func(context.Context, bool) iter.Seq[*assets.Store] { return slices.Values([]*assets.Store{s.Own()}) }, s.Logger)
		for client, local := range map[string]bool{"127.0.0.1:1": true, "100.96.0.2:1": false} {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodHead, "/", nil)
			r.URL.Path, r.RemoteAddr = "/v2/"+repository+"/"+path, client
			r.Header.Set("Range", byteRange)
			h.ServeHTTP(w, r)
			if w.Header().Get("Docker-Content-Digest") == digest.FromString("secret").String() || local == (w.Code == http.StatusForbidden) {
				t.Errorf("%s got %d %v; want no add-on, and nothing for a pod", client, w.Code, w.Header())
			}
		}
	})
}

func TestConformance(t *testing.T) {
	program := os.Getenv("REKINDLE_OCI_SUITE")
	if program == "" {
		t.Skip("by hand: make test-oci")
	}
	layer := largeLayer()
	s := newScene(t, map[string]string{"1": layer, "2": "a", "latest": "a"})

	suite := exec.CommandContext(t.Context(), program)
	suite.Dir = t.TempDir()
	suite.Env = append(strings.Fields(`OCI_TLS=disabled OCI_API_PUSH=false OCI_API_REFERRER=false OCI_API_BLOBS_DELETE=false
		OCI_API_MANIFESTS_DELETE=false OCI_API_TAGS_DELETE=false OCI_API_BLOBS_DIGEST_HEADER=true`),
		"OCI_REGISTRY="+s.Address.String(), "OCI_REPO1="+repository, "OCI_RO_DATA_TAGS=1 2 latest",
		"OCI_RO_DATA_MANIFESTS="+digest.FromString(manifestOf(layer)).String(), "OCI_RO_DATA_BLOBS="+digest.FromString(layer).String())
	out, err := suite.CombinedOutput()
	_, summary, _ := strings.Cut(string(out), "OCI Conformance Result")
	summary, _, _ = strings.Cut(summary, "panic:") // without pushes, the suite panics in ReportResultsYAML after its verdict
	t.Log(summary)
	if !strings.HasPrefix(summary, ": Pass") {
		t.Fatalf("%v\n%s", err, out)
	}
}
