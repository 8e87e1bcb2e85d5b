package directory

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/config"
	"rekindle/agent/images/catalog"
	"rekindle/operator/directory/layout"
)

// nameImages adds the file that names each image of the layout.
func (d *Directory) nameImages() {
	l, err := layout.Open(d.Name)
	if err != nil {
		d.Problems = append(d.Problems, config.Problem{File: d.Name, Message: err.Error()})
		return
	}

	d.Images = map[string]layout.Image{}
	for _, name := range slices.Sorted(maps.Keys(l.Names)) {
		root := l.Names[name].Digest
		if d.Images[name], err = l.Describe(root); err != nil {
			d.report(catalog.Dir, config.Problem{Message: name + ": " + err.Error(),
				Remedy: "get it again with `rekindle mirror` or `rekindle images add`, or remove it with `rekindle images remove`"})
			continue
		}
		d.generated[catalog.Tags+name], d.Digests[catalog.Tags+name] = l.File(root), root.Encoded()
	}
}

// Tags returns the digest of each image that nodes can pull from the store, by name.
func (c Content) Tags() map[string]digest.Digest {
	tags := map[string]digest.Digest{}
	for path, sum := range c.Digests {
		if name, isTag := strings.CutPrefix(path, catalog.Tags); isTag {
			tags[name] = digest.NewDigestFromEncoded(digest.SHA256, sum)
		}
	}
	return tags
}

// Image describes the image whose manifest has this digest.
func (c Content) Image(root digest.Digest) (layout.Image, error) {
	path := func(d digest.Digest) string { return catalog.Blobs + strings.TrimPrefix(string(d), "sha256:") }
	return layout.Blobs{
		Has:  func(d ocispec.Descriptor) bool { return c.Has(path(d.Digest)) },
		Read: func(d digest.Digest) ([]byte, error) { return c.ReadFile(path(d)) },
	}.Describe(root)
}

// CheckBlobs fails if a hashed blob does not have the digest that names it.
func (c Content) CheckBlobs() error {
	for _, path := range c.Below(catalog.Dir) {
		if sum, isBlob := strings.CutPrefix(path, catalog.Blobs); isBlob && sum != c.Digests[path] {
			return fmt.Errorf("%s is damaged: delete it, and run `rekindle check` to see which image needs it", c.Place(path))
		}
	}
	return nil
}
