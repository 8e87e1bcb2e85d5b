package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	"github.com/opencontainers/go-digest"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/internal/sockets"
)

const repository = "example.com/shop"

// scene is a store, and a node's registry.
type scene struct {
	*testing.T
	*Service
	dir    string
	source *source
	own    atomic.Pointer[assets.Store]
	addons atomic.Value
	stop   func()
}

// source is a store whose next reads can fail.
type source struct {
	*store.Dir
	failures atomic.Int64
}

func (s *source) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if s.failures.Add(-1) >= 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return s.Dir.Read(ctx, key, r)
}

// newScene runs a node whose publication has an image for each tag, with that layer.
func newScene(t *testing.T, layers map[string]string) *scene {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil || free.Close() != nil {
		t.Fatal(err)
	}

	s, logger := &scene{T: t, dir: t.TempDir()}, slog.New(slog.DiscardHandler)
	s.source = &source{Dir: store.NewPublicDir(s.dir)}
	s.Service = &Service{Address: free.Addr().(*net.TCPAddr).AddrPort(), Logger: logger, Own: s.own.Load,
		Store:    assets.Options{Sources: []assets.Source{s.source}, CacheDir: t.TempDir()},
		Addons:   func() string { id, _ := s.addons.Load().(string); return id },
		Recorder: status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "test", logger)}
	s.own.Store(s.publish(layers))

	listener, err := sockets.Lasting(s.Address, logger) // requests need not wait for the service's start
	s.must(err)
	s.must(listener.Close())
	s.start()
	t.Cleanup(func() {
		s.stop()
		s.must(errors.Join(sockets.Release(s.Address), s.Recorder.Close()))
	})
	return s
}

func (s *scene) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scene) start() {
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Service.Run(ctx) })
	s.stop = func() { cancel(); running.Wait() }
}

func manifestOf(layer string) string {
	const part = `{"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d}`
	return fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":`+part+`,"layers":[`+part+`]}`,
		"config.v1+json", digest.FromString("{}"), 2, "layer.v1.tar", digest.FromString(layer), len(layer))
}

func (s *scene) publish(layers map[string]string) *assets.Store {
	files := fstest.MapFS{"addons/secret.yaml": {Data: []byte("secret")}}
	for tag, layer := range layers {
		files[catalog.Tags+repository+":"+tag] = &fstest.MapFile{Data: []byte(manifestOf(layer))}
		for _, blob := range []string{"{}", layer, manifestOf(layer)} {
			files[catalog.Blobs+digest.FromString(blob).Encoded()] = &fstest.MapFile{Data: []byte(blob)}
		}
	}

	dir := s.TempDir()
	s.must(os.CopyFS(dir, files))
	_, err := assets.Publish(s.Context(), assets.PublishOptions{Dir: dir, Target: s.source.Dir})
	s.must(err)
	opened, err := assets.Open(s.Context(), s.Store)
	s.must(err)
	return opened
}

// get asks as containerd does. A body that breaks off is returned as far as it has come.
func (s *scene) get(path, byteRange string) (code int, body string) {
	request, _ := http.NewRequestWithContext(s.Context(), http.MethodGet, fmt.Sprintf("http://%s/v2/shop/%s?ns=example.com", s.Address, path), nil)
	request.Header.Set("Range", byteRange)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	data, _ := io.ReadAll(response.Body)
	if got := response.Header.Get("Docker-Content-Digest"); bytes.HasPrefix(data, []byte(`{"schema`)) && got != digest.FromBytes(data).String() {
		s.Errorf("%s has the header %q, want the manifest's digest", path, got)
	}
	return response.StatusCode, string(data)
}

func blobPath(content string) string { return "blobs/" + digest.FromString(content).String() }
