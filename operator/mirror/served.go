package mirror

import (
	"bytes"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	served "rekindle/agent/images/catalog"
	"rekindle/operator/directory/layout"
)

// servedPath identifies an image of the store's registry in the lock file. No file has this path.
func servedPath(arch, archive string) string {
	return path.Join(served.Dir, "linux", arch, strings.TrimSuffix(archive, ".tar"))
}

func (i Item) isServed() bool { return strings.HasPrefix(i.Path, served.Dir+"/") }

// isOperators reports whether `rekindle images add` has provided an item's image. It may be in no registry.
func (m *Mirror) isOperators(i *item) bool {
	root, named := m.layout.Names[served.Pulled(i.From)]
	return i.isServed() && named && root.Annotations[layout.Gathered] == ""
}

// lookUpServed takes the digest that the lock file has for the name, also from an archive or another architecture.
func (m *Mirror) lookUpServed(ctx context.Context, i *item) error {
	for _, known := range m.lock.Files {
		if known.From == i.From && !m.Update && (i.Digest == "" || known.isServed()) {
			i.Digest, i.Size = known.Digest, known.Size
		}
	}
	if known := m.lock.find(i.Path); known != nil {
		i.Size = known.Size
	}

	if !m.serves(i) {
		if err := m.lookUpImage(ctx, i); err != nil {
			return err
		}
	}
	i.Here = m.serves(i)
	return nil
}

func (m *Mirror) serves(i *item) bool {
	root := m.layout.Names[served.Pulled(i.From)].Digest
	image, err := m.layout.Describe(root)
	return err == nil && string(root) == i.Digest && image.RunsOn(i.arch)
}

func (m *Mirror) hasBlob(d download) bool {
	return m.layout.Has(ocispec.Descriptor{Digest: digest.NewDigestFromEncoded(digest.SHA256, d.sum), Size: d.size})
}

// placeServed puts an image's downloads and manifests into the layout.
func (m *Mirror) placeServed(i *item) error {
	for _, part := range i.image.parts {
		if m.layout.Has(part) {
			continue
		}
		if err := m.layout.PutFile(part.Digest, m.part(part.Digest.Encoded())); err != nil {
			return err
		}
	}
	for d, data := range i.image.manifests {
		if err := m.layout.Put(d, bytes.NewReader(data)); err != nil {
			return err
		}
	}

	i.Here = true
	return m.layout.Add(served.Pulled(i.From), i.image.root)
}

// dropName removes the image of an obsolete entry, unless another architecture needs it, or the operator has replaced it.
func (m *Mirror) dropName(old Item) {
	name := served.Pulled(old.From)
	needed := slices.ContainsFunc(m.items, func(i *item) bool { return i.isServed() && served.Pulled(i.From) == name })
	if old.isServed() && !needed && m.layout.Names[name].Annotations[layout.Gathered] != "" {
		delete(m.layout.Names, name)
	}
}

// saveNames marks the run's images as gathered, and saves the layout if the directory has or needs one.
func (m *Mirror) saveNames() error {
	if len(m.layout.Names) == 0 && len(m.Content.Below(served.Dir)) == 0 {
		return nil
	}
	for _, i := range m.items {
		if i.isServed() {
			root := m.layout.Names[served.Pulled(i.From)]
			root.Annotations = map[string]string{layout.Gathered: "true"}
			m.layout.Names[served.Pulled(i.From)] = root
		}
	}
	return m.layout.Save()
}
