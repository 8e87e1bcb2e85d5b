package images

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// errCompressed means that an archive cannot be listed without decompressing it.
var errCompressed = errors.New("compressed")

// maxJSON limits the size of a metadata file in an archive. Registries accept manifests of up to 4 MiB.
const maxJSON = 16 << 20

// listArchive returns the images in an archive, as a map from containerd's name to the kubelet's image ID. It skips the layers of a plain
// archive. A compressed archive has to be read in full, which happens only if decompress is set.
func listArchive(file string, decompress bool) (ids map[string]string, err error) {
	f, err := os.Open(filepath.Clean(file))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var r io.Reader = f
	magic, _ := bufio.NewReaderSize(f, 16).Peek(4) // the tar reader rejects a shorter file
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	zipped, zstandard := bytes.HasPrefix(magic, []byte{0x1f, 0x8b}), bytes.Equal(magic, []byte{0x28, 0xb5, 0x2f, 0xfd})
	switch {
	case (zipped || zstandard) && !decompress:
		return nil, errCompressed
	case zipped:
		if r, err = gzip.NewReader(f); err != nil {
			return nil, err
		}
	case zstandard:
		d, err := zstd.NewReader(f)
		if err != nil {
			return nil, err
		}
		defer d.Close()
		r = d
	}
	d := archiveMetadata{}
	if err := d.read(r); err != nil {
		return nil, err
	}
	return d.images()
}

// archiveMetadata holds the JSON files of an archive, by name.
type archiveMetadata map[string][]byte

func (d archiveMetadata) read(r io.Reader) error {
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		first := make([]byte, 1)
		if n, _ := archive.Read(first); n == 0 || h.Size > maxJSON || !bytes.Contains([]byte("{[ \t\r\n"), first) {
			continue // a layer
		}
		rest, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		d[path.Clean(h.Name)] = append(first, rest...)
	}
}

func (d archiveMetadata) images() (map[string]string, error) {
	ids := map[string]string{}
	if err := d.oci(ids); err != nil {
		return nil, fmt.Errorf("index.json: %w", err)
	}
	if err := d.docker(ids); err != nil {
		return nil, fmt.Errorf("manifest.json: %w", err)
	}
	return ids, nil
}

// descriptor points to a manifest or an index of the OCI image format (opencontainers/image-spec).
type descriptor struct {
	Digest      string
	Annotations map[string]string
	Platform    *struct{ Architecture, OS string }
}

// oci reads the index of an OCI layout. containerd generates a name for images that have no full name.
func (d archiveMetadata) oci(ids map[string]string) error {
	data, ok := d["index.json"]
	if !ok {
		return nil
	}
	var index struct{ Manifests []descriptor }
	err := json.Unmarshal(data, &index)
	for _, m := range index.Manifests {
		name := m.Annotations["io.containerd.image.name"]
		if short := m.Annotations["org.opencontainers.image.ref.name"]; name == "" && strings.Contains(short, "/") {
			name = short
		}
		if name != "" && ids[name] == "" {
			ids[name] = d.id(m, map[string]bool{})
		}
	}
	return err
}

// id returns the digest of an image's configuration, choosing this platform's if there are several. Indexes may be nested; each is
// visited only once.
func (d archiveMetadata) id(at descriptor, seen map[string]bool) string {
	if p := at.Platform; seen[at.Digest] || p != nil && (p.OS != "linux" || p.Architecture != runtime.GOARCH) {
		return ""
	}
	seen[at.Digest] = true
	var found struct {
		Config    descriptor
		Manifests []descriptor
	}
	if json.Unmarshal(d["blobs/"+strings.Replace(at.Digest, ":", "/", 1)], &found) != nil {
		return ""
	}
	id := found.Config.Digest
	for i := 0; i < len(found.Manifests) && id == ""; i++ {
		id = d.id(found.Manifests[i], seen)
	}
	return id
}

// docker reads the manifest of `docker save`.
func (d archiveMetadata) docker(ids map[string]string) error {
	data, ok := d["manifest.json"]
	if !ok {
		return nil
	}
	var manifest []struct {
		Config   string
		RepoTags []string
	}
	err := json.Unmarshal(data, &manifest)
	for _, m := range manifest {
		for _, tag := range m.RepoTags {
			if config, ok := d[path.Clean(m.Config)]; ids[FullName(tag)] == "" {
				ids[FullName(tag)] = ""
				if ok {
					ids[FullName(tag)] = fmt.Sprintf("sha256:%x", sha256.Sum256(config))
				}
			}
		}
	}
	return err
}

const (
	dockerHub = "docker.io/"
	library   = "library/"
)

// FullName returns the fully qualified name of an image: "nginx:1" becomes "docker.io/library/nginx:1".
func FullName(name string) string {
	registry, rest, ok := strings.Cut(name, "/")
	switch {
	case !ok:
		name = dockerHub + library + name
	case !strings.ContainsAny(registry, ".:") && registry != "localhost":
		name = dockerHub + name
	case registry+"/" == dockerHub && !strings.Contains(rest, "/"):
		name = dockerHub + library + rest
	}
	if last := name[strings.LastIndexByte(name, '/'):]; !strings.ContainsAny(last, ":@") {
		name += ":latest"
	}
	return name
}

// containsAny reports whether an archive contains one of the wanted images. It returns true if the contents are unknown.
func (im *Importer) containsAny(a Archive, wanted []string) bool {
	names := im.record.Archives[a.SHA256].Images
	if len(names) == 0 {
		ids, err := im.inspect(a, false)
		if err != nil || len(ids) == 0 {
			return true
		}
		names = slices.Collect(maps.Keys(ids))
	}
	return slices.ContainsFunc(wanted, func(name string) bool { return slices.Contains(names, FullName(name)) })
}

func (im *Importer) inspect(a Archive, decompress bool) (ids map[string]string, err error) {
	real, err := im.Host.Path(a.Path)
	if err != nil {
		return nil, err
	}
	return listArchive(real, decompress)
}
