// Package layout keeps the images of a cluster's directory in an OCI layout, from which `rekindle publish` makes the store's registry.
//
// An index may lack the images of other architectures: it stays as the registry has it, so that its digest does. Libraries for layouts
// expect whole images, and Docker's archives have the same gaps.
package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry"

	"rekindle/agent/assets"
	"rekindle/agent/images"
	"rekindle/agent/images/catalog"
	"rekindle/internal/osfile"
)

// NameAnnotation has an image's full name in the index of containerd's and Docker's archives.
const NameAnnotation = "io.containerd.image.name"

// Gathered is the annotation of a name that `rekindle mirror` may move or remove. All others are the operator's.
const Gathered = "rekindle.gathered"

// Layout is a directory's images. Changes to Names last once Save is called.
type Layout struct {
	Names map[string]ocispec.Descriptor // by the result of Name
	dir   string
	temp  string          // on the same file system, and never published
	added map[string]bool // since Open
}

// Name returns the name under which nodes ask for an image.
func Name(given string) (string, error) {
	name := catalog.Pulled(images.FullName(strings.Replace(given, "index.docker.io/", "docker.io/", 1)))
	if ref, err := registry.ParseReference(name); err != nil || ref.Reference == "" {
		return "", fmt.Errorf("%q is not the name of an image: write it as a pod does, like example.com/shop/web:1.2", given)
	}
	return name, nil
}

// Open reads the layout of a cluster's directory. It is empty if there is none.
func Open(clusterDir string) (*Layout, error) {
	l := &Layout{Names: map[string]ocispec.Descriptor{}, added: map[string]bool{},
		dir:  filepath.Join(clusterDir, filepath.FromSlash(catalog.Dir)),
		temp: filepath.Join(clusterDir, assets.MirrorDir)}
	listed, err := readIndex(l.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}

	for _, d := range listed {
		name, errName := Name(nameOf(d))
		l.Names[name], err = d, errors.Join(err, errName)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; restore it, or delete it and add the images again", filepath.Join(l.dir, ocispec.ImageIndexFile), err)
	}
	return l, nil
}

// readIndex returns the images of the layout in dir.
func readIndex(dir string) ([]ocispec.Descriptor, error) {
	var index ocispec.Index
	err := readJSON(filepath.Join(dir, ocispec.ImageIndexFile), &index)
	return index.Manifests, err
}

// maxJSON bounds an index or a configuration, in bytes. An index of 50,000 images fits.
const maxJSON = 32 << 20

func readJSON(path string, into any) error {
	data, err := readSmall(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), into)
}

func readSmall(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && (info.Size() > maxJSON || !info.Mode().IsRegular()) {
		return nil, fmt.Errorf("%s is not a file of at most %d MiB", filepath.Base(path), maxJSON>>20)
	}
	return os.ReadFile(path)
}

// nameOf returns the name that an index gives an image, or "". OCI's annotation often has only a tag.
func nameOf(d ocispec.Descriptor) string {
	name, short := d.Annotations[NameAnnotation], d.Annotations[ocispec.AnnotationRefName]
	if name == "" && strings.ContainsAny(short, "/:") {
		return short
	}
	return name
}

// File returns the path of a blob. For a digest that is no SHA-256 it returns one that does not exist.
func (l *Layout) File(d digest.Digest) string {
	sum, ok := strings.CutPrefix(string(d), "sha256:")
	if !ok || !assets.IsDigest(sum) {
		sum = "invalid"
	}
	return filepath.Join(l.dir, ocispec.ImageBlobsDir, "sha256", sum)
}

// Has reports whether the layout has a blob of this digest and size.
func (l *Layout) Has(d ocispec.Descriptor) bool {
	info, err := os.Stat(l.File(d.Digest))
	return err == nil && info.Mode().IsRegular() && info.Size() == d.Size
}

// Put stores a blob, if its content has the digest.
func (l *Layout) Put(d digest.Digest, content io.Reader) error {
	if err := errors.Join(os.MkdirAll(filepath.Dir(l.File(d)), 0o755), os.MkdirAll(l.temp, 0o755)); err != nil {
		return err
	}
	return osfile.Replace(l.File(d), 0o644, l.temp, func(w io.Writer) error {
		got, err := digest.SHA256.FromReader(io.TeeReader(content, w))
		if err == nil && got != d {
			return fmt.Errorf("the blob %s is damaged: its content has the digest %s", d, got)
		}
		return err
	})
}

// PutFile is Put for the content of a file.
func (l *Layout) PutFile(d digest.Digest, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return l.Put(d, f)
}

// Add gives an image a name. One command must not give it to two images, as with an archive for each architecture.
func (l *Layout) Add(name string, root ocispec.Descriptor) error {
	if l.added[name] && l.Names[name].Digest != root.Digest {
		return fmt.Errorf("two different images are named %s: for several architectures, add one image that has them all", name)
	}
	root.Annotations = nil
	l.Names[name], l.added[name] = root, true
	return nil
}

// Tag returns the name with the tag alone, if a name has both a tag and a digest. Name drops that tag.
func Tag(given string) (name string, has bool) {
	tagged, _, pinned := strings.Cut(given, "@")
	name, err := Name(tagged)
	return name, pinned && err == nil && catalog.Repository(tagged) != tagged
}

// AddTag also gives the tag to an image that was added as NAME:TAG@DIGEST, unless the command has given it to another one.
func (l *Layout) AddTag(given string) {
	pinned, _ := Name(given) // no image has a bad name
	if tag, has := Tag(given); has && l.added[pinned] && !l.added[tag] {
		l.Names[tag] = l.Names[pinned]
	}
}

// Save writes the names, and then removes the blobs that no image has.
func (l *Layout) Save() error {
	index := ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{}}
	for _, name := range slices.Sorted(maps.Keys(l.Names)) {
		d, notes := l.Names[name], map[string]string{ocispec.AnnotationRefName: name}
		if mark := d.Annotations[Gathered]; mark != "" {
			notes[Gathered] = mark
		}
		index.Manifests = append(index.Manifests, ocispec.Descriptor{MediaType: d.MediaType, Digest: d.Digest, Size: d.Size, Annotations: notes})
	}

	files := map[string]any{ocispec.ImageIndexFile: index, ocispec.ImageLayoutFile: ocispec.ImageLayout{Version: ocispec.ImageLayoutVersion}}
	for name, value := range files {
		data, err := json.MarshalIndent(value, "", " ")
		if err = errors.Join(err, os.MkdirAll(l.dir, 0o755)); err != nil {
			return err
		}
		if err := osfile.WriteFile(filepath.Join(l.dir, name), append(data, '\n'), 0o644, ""); err != nil {
			return err
		}
	}
	return l.removeUnused()
}

// removeUnused removes nothing while an image is damaged, because its blobs are then unknown.
func (l *Layout) removeUnused() error {
	used, whole := map[string]bool{}, true
	for _, root := range l.Names {
		image, err := l.Describe(root.Digest)
		whole = whole && err == nil
		for d := range image.Blobs {
			used[l.File(d)] = true
		}
	}

	dir := filepath.Dir(l.File(""))
	entries, _ := os.ReadDir(dir) // it may not exist
	for _, entry := range entries {
		file := filepath.Join(dir, entry.Name())
		if !whole || used[file] || !assets.IsDigest(entry.Name()) {
			continue
		}
		if err := os.Remove(file); err != nil {
			return err
		}
	}
	return nil
}
