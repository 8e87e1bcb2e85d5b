package internet

import (
	"bytes"
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// Registry serves a container registry at host.
func (i *Internet) Registry(host string) {
	plain := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	i.Serve(host, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || !strings.Contains(r.URL.Path, "/blobs/") {
			plain.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder() // the registry does not support range requests
		whole := r.Clone(r.Context())
		whole.Header.Del("Range")
		plain.ServeHTTP(answer, whole)
		if answer.Code != http.StatusOK {
			w.WriteHeader(answer.Code)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(answer.Body.Bytes()))
	}))
}

// Push uploads an image under its public name. If others holds images for more architectures, the name refers to an index, as in most
// projects.
func (i *Internet) Push(ctx context.Context, image string, amd64 v1.Image, others map[string]v1.Image) error {
	tag, err := name.NewTag(image)
	if err != nil {
		return err
	}
	proxy, err := url.Parse(i.Proxy)
	if err != nil {
		return err
	}
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: i.trust}
	defer transport.CloseIdleConnections()
	options := []remote.Option{remote.WithContext(ctx), remote.WithTransport(transport)}
	if len(others) == 0 {
		return remote.Write(tag, amd64, options...)
	}
	index := mutate.AppendManifests(empty.Index, addendum(amd64, "amd64"))
	for arch, other := range others {
		index = mutate.AppendManifests(index, addendum(other, arch))
	}
	return remote.WriteIndex(tag, index, options...)
}

func addendum(image v1.Image, arch string) mutate.IndexAddendum {
	return mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}}
}

// PushNoise pushes images whose layers are random, for amd64 and arm64.
func (i *Internet) PushNoise(ctx context.Context, names ...string) error {
	for _, image := range names {
		one, err := random.Image(50_000, 2)
		if err != nil {
			return err
		}
		other, err := random.Image(40_000, 1)
		if err != nil {
			return err
		}
		if err := i.Push(ctx, image, one, map[string]v1.Image{"arm64": other}); err != nil {
			return err
		}
	}
	return nil
}
