package cluster

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// registryAt is the address of a registry.k8s.io mirror with Kubernetes' test images. Some tests pull even if the node has the image.
const registryAt = "10.61.0.1:5000"

// registryYAML configures that mirror, as users on isolated networks would.
const registryYAML = `containerd:
  registries:
  - host: registry.k8s.io
    mirrors: [{url: "http://` + registryAt + `"}]
`

// mirrored returns the image archives that the mirror serves.
func (o Options) mirrored() []string {
	return []string{o.image("minion/agnhost.tar"), filepath.Join(o.Dir, "kitten.tar")}
}

// serveRegistry fills a registry with the images of archives, and serves it until it is closed.
func serveRegistry(ctx context.Context, dir string, archives ...string) (io.Closer, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", registryAt)
	if err != nil {
		return nil, err
	}
	quiet := log.New(io.Discard, "", 0)
	server := &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: quiet,
		Handler: registry.New(registry.WithBlobHandler(registry.NewDiskBlobHandler(dir)), registry.Logger(quiet))}
	go server.Serve(l) //nolint:errcheck // it ends with Close
	for _, archive := range archives {
		if err := Push(ctx, archive, registryAt); err != nil {
			_ = server.Close()
			return nil, fmt.Errorf("registry: %s: %w", archive, err)
		}
	}
	return server, nil
}

// Push sends all images of an archive to a registry without TLS.
func Push(ctx context.Context, archive, host string) error {
	return eachImage(archive, func(tag name.Tag, image v1.Image) error {
		to, err := name.NewTag(host+"/"+tag.RepositoryStr()+":"+tag.TagStr(), name.Insecure)
		if err != nil {
			return err
		}
		return remote.Write(to, image, remote.WithContext(ctx))
	})
}
