package layout

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// saved is an image in the manifest.json of `docker save`, `podman save` and `crane pull`. Docker writes an OCI layout since version 25.
type saved struct {
	Config           string
	RepoTags, Layers []string
}

var errNoImage = errors.New("it has neither the index.json of an OCI layout nor the manifest.json of `docker save` or skopeo; `docker export` writes no image")

// convertDocker stores the images of such an archive, each with a new manifest, and returns them as an index would.
func (l *Layout) convertDocker(dir string) (listed []ocispec.Descriptor, err error) {
	var all []saved
	if readJSON(filepath.Join(dir, "manifest.json"), &all) != nil {
		return nil, errNoImage
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()

	for _, image := range all {
		d, err := l.putSaved(root, image)
		if err != nil {
			return nil, fmt.Errorf("%w; save it again", err)
		}
		listed = append(listed, d)
		for _, name := range image.RepoTags {
			d.Annotations = map[string]string{NameAnnotation: name}
			listed = append(listed, d)
		}
	}
	return listed, nil
}

func (l *Layout) putSaved(root *os.Root, image saved) (d ocispec.Descriptor, err error) {
	m := ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest}
	if m.Config, err = l.putMember(root, image.Config); err != nil {
		return d, err
	}
	m.Config.MediaType = ocispec.MediaTypeImageConfig
	var config struct{ RootFS ocispec.RootFS }
	if err := readJSON(l.File(m.Config.Digest), &config); err != nil {
		return d, fmt.Errorf("%s: %w", image.Config, err)
	}

	for _, name := range image.Layers {
		layer, err := l.putMember(root, name)
		if err != nil {
			return d, err
		}
		if unpacked, err := l.diffID(layer); err != nil || !slices.Contains(config.RootFS.DiffIDs, unpacked) {
			return d, fmt.Errorf("the layer %s is damaged", name)
		}
		m.Layers = append(m.Layers, layer)
	}

	data, err := json.Marshal(m)
	if err != nil {
		return d, err
	}
	d = ocispec.Descriptor{MediaType: m.MediaType, Digest: digest.SHA256.FromBytes(data), Size: int64(len(data))}
	return d, l.Put(d.Digest, bytes.NewReader(data))
}

// diffID returns the digest of a stored layer's unpacked content. Only that is in the archive's configuration.
func (l *Layout) diffID(layer ocispec.Descriptor) (digest.Digest, error) {
	if layer.MediaType == ocispec.MediaTypeImageLayer {
		return layer.Digest, nil
	}
	f, err := os.Open(l.File(layer.Digest))
	if err != nil {
		return "", err
	}
	defer f.Close()

	if layer.MediaType == ocispec.MediaTypeImageLayerGzip {
		unpacked, err := gzip.NewReader(f)
		if err != nil {
			return "", err
		}
		return digest.SHA256.FromReader(io.LimitReader(unpacked, maxUnpacked))
	}
	unpacked, err := zstd.NewReader(f, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return "", err
	}
	defer unpacked.Close()
	return digest.SHA256.FromReader(io.LimitReader(unpacked, maxUnpacked))
}

// putMember stores a file of the archive, and describes it as a layer.
func (l *Layout) putMember(root *os.Root, name string) (d ocispec.Descriptor, err error) {
	f, err := root.Open(filepath.FromSlash(name))
	if err != nil {
		return d, err
	}
	defer f.Close()

	content := bufio.NewReader(f)
	magic, _ := content.Peek(4) // a shorter file is not compressed
	switch {
	case bytes.HasPrefix(magic, []byte("\x1f\x8b")):
		d.MediaType = ocispec.MediaTypeImageLayerGzip
	case string(magic) == "\x28\xb5\x2f\xfd":
		d.MediaType = ocispec.MediaTypeImageLayerZstd
	default:
		d.MediaType = ocispec.MediaTypeImageLayer
	}

	digester := digest.SHA256.Digester()
	if d.Size, err = io.Copy(digester.Hash(), content); err != nil {
		return d, err
	}
	d.Digest = digester.Digest()
	return d, l.Put(d.Digest, io.NewSectionReader(f, 0, d.Size))
}
