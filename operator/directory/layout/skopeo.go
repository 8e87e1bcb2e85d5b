package layout

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
)

// skopeoDirs returns the directories at or below dir that have an image in skopeo's transport `dir:` (containers/image, directory/).
// `skopeo copy` writes one, and `skopeo sync` one for each tag.
func skopeoDirs(dir string) (found []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // what cannot be read has no image
		if err != nil || !entry.IsDir() {
			return err
		}
		if version, _ := readSmall(filepath.Join(path, "version")); bytes.HasPrefix(version, []byte("Directory Transport Version:")) {
			found = append(found, path)
			return fs.SkipDir
		}
		return nil
	})
	return found
}

// convertSkopeo stores the images of such directories below top, and returns them as an index would.
func (l *Layout) convertSkopeo(top string, dirs []string, named bool) (listed []ocispec.Descriptor, err error) {
	for _, dir := range dirs {
		d, err := l.putSkopeoDir(dir)
		if err != nil {
			return nil, fmt.Errorf("%w; copy it again", err)
		}

		name, _ := filepath.Rel(top, dir) // the walk has found it there
		name = filepath.ToSlash(name)
		host, _, scoped := strings.Cut(name, "/")
		switch {
		case scoped && strings.ContainsAny(host, ".:"):
			d.Annotations = map[string]string{NameAnnotation: name}
		case name != "." && !named:
			return nil, fmt.Errorf("%s does not say from which registry it is: use `skopeo sync --scoped`, or add it with --name", name)
		default:
			_, tag, _ := strings.Cut(filepath.Base(dir), ":")
			d.Annotations = map[string]string{ocispec.AnnotationRefName: tag}
		}
		listed = append(listed, d)
	}
	return listed, nil
}

// putSkopeoDir stores the blobs of one image. Their names are their digests, also those of an index's manifests.
func (l *Layout) putSkopeoDir(dir string) (d ocispec.Descriptor, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return d, err
	}
	for _, entry := range entries {
		sum := strings.TrimSuffix(entry.Name(), ".manifest.json")
		if !assets.IsDigest(sum) || !entry.Type().IsRegular() {
			continue
		}
		if err := l.PutFile(digest.NewDigestFromEncoded(digest.SHA256, sum), filepath.Join(dir, entry.Name())); err != nil {
			return d, err
		}
	}

	data, err := readSmall(filepath.Join(dir, "manifest.json"))
	if err != nil {
		return d, err
	}
	manifest, err := catalog.ParseManifest(data)
	if err != nil {
		return d, fmt.Errorf("manifest.json: %w", err)
	}
	d = ocispec.Descriptor{MediaType: manifest.MediaType, Digest: digest.SHA256.FromBytes(data), Size: int64(len(data))}
	return d, l.Put(d.Digest, bytes.NewReader(data))
}
