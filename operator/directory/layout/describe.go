package layout

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/images/catalog"
)

// Image is what a layout or a publication has of one image.
type Image struct {
	Arches  []string                // those for which it has a whole manifest
	Partial []string                // those of them for which it lacks another one that containerd fetches too
	Blobs   map[digest.Digest]int64 // the sizes of its manifests, configurations and layers

	lacks []ocispec.Descriptor // entries of its indexes
}

// Fetched reports whether containerd fetches an entry of an index on a node of an architecture. It takes every entry of its platform,
// and those without one (containerd, core/images/handlers.go, FilterPlatforms). `soci convert` and Podman's --add-compression write
// several.
func Fetched(entry ocispec.Descriptor, arch string) bool {
	p := entry.Platform
	baseline := map[string][]string{"amd64": {"v1"}, "arm64": {"8", "v8", "v8.0"}}[arch]
	return p == nil || p.OS == "linux" && p.Architecture == arch && (p.Variant == "" || slices.Contains(baseline, p.Variant))
}

// Size returns the bytes of all blobs.
func (i Image) Size() (total int64) {
	for _, size := range i.Blobs {
		total += size
	}
	return total
}

// Blobs gives access to the blobs of a layout or of a publication.
type Blobs struct {
	Has  func(ocispec.Descriptor) bool
	Read func(digest.Digest) ([]byte, error) // a manifest or a configuration
}

// Describe is Blobs.Describe for the layout.
func (l *Layout) Describe(root digest.Digest) (Image, error) {
	return Blobs{Has: l.Has, Read: func(d digest.Digest) ([]byte, error) { return readSmall(l.File(d)) }}.Describe(root)
}

// Describe follows an image from its manifest or index. It fails unless the image is complete for some architecture of Linux.
func (b Blobs) Describe(root digest.Digest) (Image, error) {
	image := Image{Blobs: map[digest.Digest]int64{}}
	err := b.visit(ocispec.Descriptor{Digest: root}, &image, 0)
	if len(image.Arches) == 0 {
		return image, cmp.Or(err, errors.New("it has no image for Linux"))
	}
	slices.Sort(image.Arches)
	image.Arches = slices.Compact(image.Arches)
	image.Partial = slices.DeleteFunc(slices.Clone(image.Arches), func(arch string) bool {
		return !slices.ContainsFunc(image.lacks, func(d ocispec.Descriptor) bool { return Fetched(d, arch) })
	})
	return image, nil
}

// maxNesting bounds indexes within indexes. Docker's archives have two levels.
const maxNesting = 8

func (b Blobs) visit(listed ocispec.Descriptor, image *Image, depth int) (err error) {
	at := listed.Digest
	if _, seen := image.Blobs[at]; seen {
		return nil
	}
	data, err := b.verified(at)
	if err != nil {
		return err
	}
	m, err := catalog.ParseManifest(data)
	if err != nil || len(data) > catalog.MaxManifest || depth > maxNesting {
		return fmt.Errorf("%s: %w", at, cmp.Or(err, errors.New("the manifest is too large, or nested too deeply")))
	}

	if m.Config != nil {
		if err := b.addParts(m, listed.Platform, image); err != nil {
			return err
		}
	}
	image.Blobs[at] = int64(len(data))
	for _, below := range m.Manifests {
		if b.Has(below) {
			err = cmp.Or(err, b.visit(below, image, depth+1))
		}
		if _, whole := image.Blobs[below.Digest]; !whole {
			image.lacks = append(image.lacks, below)
		}
	}
	return err
}

// addParts adds the configuration and the layers of one architecture, or nothing. built is what an index says, or nil.
func (b Blobs) addParts(m catalog.Manifest, built *ocispec.Platform, image *Image) error {
	parts := append(m.Layers, *m.Config)
	for _, part := range parts {
		if !b.Has(part) {
			return fmt.Errorf("the blob %s is missing or cut", part.Digest)
		}
	}
	data, err := b.verified(m.Config.Digest)
	if err != nil {
		return err
	}

	if built == nil {
		built = new(ocispec.Platform)
		_ = json.Unmarshal(data, built) // an artifact's configuration can be anything
	}
	if cmp.Or(built.OS, "linux") == "linux" {
		image.Arches = append(image.Arches, cmp.Or(built.Architecture, AnyArch))
	}
	for _, part := range parts {
		image.Blobs[part.Digest] = part.Size
	}
	return nil
}

// AnyArch stands for the architecture of an image that names none, such as one with data for a volume.
const AnyArch = "any"

// RunsOn reports whether the image is complete for an architecture.
func (i Image) RunsOn(arch string) bool {
	whole := func(arch string) bool { return slices.Contains(i.Arches, arch) && !slices.Contains(i.Partial, arch) }
	return whole(arch) || whole(AnyArch)
}

// Flaw says why nodes cannot pull the image, and what to do. It returns "" for an image that is meant for only some of their architectures.
func (i Image) Flaw(arches []string) (flaw, remedy string) {
	partial := slices.DeleteFunc(slices.Clone(arches), func(arch string) bool { return !slices.Contains(i.Partial, arch) })
	switch {
	case len(partial) > 0:
		return "lacks a part that its index lists for " + strings.Join(partial, " and ") + ", so such nodes cannot pull it",
			"get it from its registry, with `rekindle mirror` or `rekindle images add`"
	case len(i.Arches) > 0 && !slices.ContainsFunc(arches, i.RunsOn):
		return fmt.Sprintf("is only for %s, so nodes with %s cannot pull it", strings.Join(i.Arches, " and "), strings.Join(arches, " or ")),
			"build or save it with `--platform linux/" + arches[0] + "`, and add it again"
	}
	return "", ""
}

func (b Blobs) verified(d digest.Digest) ([]byte, error) {
	data, err := b.Read(d)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("the blob %s is missing", d)
	case err == nil && digest.SHA256.FromBytes(data) != d:
		return nil, fmt.Errorf("the blob %s is damaged", d)
	}
	return data, err
}
