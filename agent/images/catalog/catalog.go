// Package catalog says where a publication has the images that the agent serves.
//
// They are ordinary published files, so signatures, mirrors, undo, prune and bundles need to know nothing about them:
//
//	images/registry/blobs/sha256/HEX                  a layer, a configuration or a manifest
//	images/registry/tags/docker.io/library/nginx:1    the manifest that has this name
//
// A name's digest is thus in manifest.json, and resolving it costs no request.
package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/assets"
)

// The paths in a publication.
const (
	Dir   = "images/registry" // in the operator's directory it is an OCI layout
	Blobs = Dir + "/blobs/sha256/"
	Tags  = Dir + "/tags/"
)

// MaxManifest bounds an image's manifest, in bytes. Registries and containerd take no more.
const MaxManifest = 4 << 20

// Moved reports whether next gives a name of was to another image, or to none.
func Moved(was, next *assets.Manifest) bool {
	for _, old := range was.WithPrefix(Tags) {
		if now, _ := next.Lookup(old.Path); now.SHA256 != old.SHA256 {
			return true
		}
	}
	return false
}

// Repository returns an image's name without its tag and digest.
func Repository(name string) string {
	name, _, _ = strings.Cut(name, "@")
	if at := strings.LastIndexByte(name, ':'); at > strings.LastIndexByte(name, '/') {
		return name[:at]
	}
	return name
}

// Pulled returns the name under which the kubelet looks up an image. If name has both a tag and a digest, the tag is dropped.
func Pulled(name string) string {
	if _, digest, pinned := strings.Cut(name, "@"); pinned {
		return Repository(name) + "@" + digest
	}
	return name
}

// Manifest is an image's manifest or index, in the format of OCI or of Docker.
type Manifest struct {
	SchemaVersion int
	MediaType     string
	Config        *ocispec.Descriptor // nil in an index
	Layers        []ocispec.Descriptor
	Manifests     []ocispec.Descriptor
}

// ParseManifest reads a manifest. It fills in the media type, which OCI's formats may leave out.
func ParseManifest(data []byte) (m Manifest, err error) {
	if json.Unmarshal(data, &m) != nil || m.SchemaVersion != 2 {
		return m, errors.New("not an image manifest of schema 2")
	}
	if m.Config == nil {
		m.MediaType = cmp.Or(m.MediaType, ocispec.MediaTypeImageIndex)
	}
	m.MediaType = cmp.Or(m.MediaType, ocispec.MediaTypeImageManifest)
	return m, nil
}
