package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// eachImage calls do for each image in an archive from images.Write. The images share one layer, which is compressed only once.
func eachImage(archive string, do func(name.Tag, v1.Image) error) error {
	opener := func() (io.ReadCloser, error) { return os.Open(archive) }
	manifest, err := tarball.LoadManifest(opener)
	if err != nil {
		return err
	}
	var layer v1.Layer
	for _, entry := range manifest {
		for _, text := range entry.RepoTags {
			tag, err := name.NewTag(text)
			if err != nil {
				return err
			}
			image, err := tarball.Image(opener, &tag)
			if err == nil && layer == nil {
				layer, err = compressedLayer(image)
			}
			if err == nil {
				image, err = partial.CompressedToImage(withLayer{image, layer})
			}
			if err == nil {
				err = do(tag, image)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", text, err)
			}
		}
	}
	return nil
}

// compressedLayer returns an image's only layer, and keeps its compressed form in memory.
func compressedLayer(image v1.Image) (v1.Layer, error) {
	layers, err := image.Layers()
	if err != nil || len(layers) != 1 {
		return nil, errors.Join(fmt.Errorf("want one layer, got %d", len(layers)), err)
	}
	return tarball.LayerFromOpener(layers[0].Uncompressed, tarball.WithCompressedCaching)
}

// withLayer is an image whose only layer is already compressed. It keeps the configuration byte for byte, and with it the image's ID.
type withLayer struct {
	partial.ImageCore
	layer v1.Layer
}

func (i withLayer) LayerByDigest(v1.Hash) (partial.CompressedLayer, error) { return i.layer, nil }

func (i withLayer) RawManifest() ([]byte, error) {
	config, err := partial.ConfigLayer(i)
	if err != nil {
		return nil, err
	}
	ofConfig, err := partial.Descriptor(config)
	if err != nil {
		return nil, err
	}
	ofConfig.MediaType = types.DockerConfigJSON
	ofLayer, err := partial.Descriptor(i.layer)
	if err != nil {
		return nil, err
	}
	return json.Marshal(v1.Manifest{SchemaVersion: 2, MediaType: types.DockerManifestSchema2, Config: *ofConfig, Layers: []v1.Descriptor{*ofLayer}})
}
