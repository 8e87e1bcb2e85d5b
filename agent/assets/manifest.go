package assets

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"unicode"

	"rekindle/agent/store"
)

// ChunkSize is the unit of verification, of resumption and of S3 parts, in bytes. It is part of the manifest's format.
const ChunkSize = store.PartSize

// Limits on a manifest, so that a hostile one cannot exhaust the node's resources.
const (
	maxManifest = store.MaxRecord // bytes of JSON
	maxObjects  = 100_000
	maxChunks   = 10_000 // per object: 78 GiB, and the most parts that an S3 upload may have
	maxPath     = 1024   // bytes, as for S3 keys
	maxName     = 255    // bytes of one path element, as for Linux file systems
)

// manifestVersion is the only format version so far.
const manifestVersion = 1

// Manifest is manifest.json: every published object, sorted by path.
type Manifest struct {
	Version int      `json:"version"`
	Objects []Object `json:"objects"`

	label label // manifest.json lists it among the objects
}

// Object is one published file. Digests are lower-case hex.
type Object struct {
	Path   string  `json:"path"` // clean, relative, slash-separated
	Size   int64   `json:"size"` // bytes
	SHA256 string  `json:"sha256"`
	Chunks []Chunk `json:"chunks,omitempty"` // one per ChunkSize bytes; none for an empty object

	// ETag is the version of an object of an unverified prefix, which has no digests. It is empty otherwise.
	ETag string `json:"-"`
}

// Chunk holds the digests of one chunk. The agent verifies with the one that its CPU computes faster.
type Chunk struct {
	SHA256 string `json:"sha256"`
	BLAKE3 string `json:"blake3"`
}

// Lookup returns the object at path.
func (m *Manifest) Lookup(path string) (Object, bool) {
	i, ok := slices.BinarySearchFunc(m.Objects, path, func(o Object, p string) int { return strings.Compare(o.Path, p) })
	if !ok {
		return Object{}, false
	}
	return m.Objects[i], true
}

// WithPrefix returns the objects whose paths begin with prefix. Callers must not modify them.
func (m *Manifest) WithPrefix(prefix string) []Object {
	from, _ := slices.BinarySearchFunc(m.Objects, Object{Path: prefix}, byPath)
	to := from
	for to < len(m.Objects) && strings.HasPrefix(m.Objects[to].Path, prefix) {
		to++
	}
	return m.Objects[from:to:to]
}

// Under returns the objects at or below dir. "." selects all objects.
func (m *Manifest) Under(dir string) []Object {
	if dir == "." || dir == "" {
		return m.Objects
	}
	var under []Object
	for _, o := range m.Objects {
		if o.Path == dir || strings.HasPrefix(o.Path, dir+"/") {
			under = append(under, o)
		}
	}
	return under
}

// Encode serialises the manifest for publishing. The output is deterministic.
func (m *Manifest) Encode() ([]byte, error) {
	data, err := json.MarshalIndent(Manifest{Version: m.Version, Objects: m.listed()}, "", " ")
	if err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	return append(data, '\n'), nil
}

// ParseManifest parses a manifest. It ignores unknown fields, and rejects another format version, inconsistent sizes and digests, and
// paths that are unclean, duplicated or out of order. The object that carries the label is not among the result's Objects.
//
// A publication's ID and signatures cover the stored bytes, so they cover the unknown fields too.
func ParseManifest(data []byte) (*Manifest, error) {
	if len(data) > maxManifest {
		return nil, fmt.Errorf("manifest: %d bytes, more than %d", len(data), maxManifest)
	}

	m := new(Manifest)
	err := json.Unmarshal(data, m)
	if err != nil && m.Version <= manifestVersion { // a later format may have other types, and check names it
		return nil, fmt.Errorf("manifest: %w", err)
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	if err := m.extractLabel(); err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	return m, nil
}

func (m *Manifest) check() error {
	if m.Version != manifestVersion {
		return fmt.Errorf("version %d is not supported, only %d; update the agent", m.Version, manifestVersion)
	}
	if len(m.Objects) > maxObjects {
		return fmt.Errorf("%d objects, more than %d", len(m.Objects), maxObjects)
	}
	files := make(map[string]bool, len(m.Objects))
	sizes := make(map[string]int64, len(m.Objects)) // by digest: one digest has one size
	for i, o := range m.Objects {
		if err := o.check(); err != nil {
			return fmt.Errorf("object %q: %w", o.Path, err)
		}
		if i > 0 && m.Objects[i-1].Path >= o.Path {
			return fmt.Errorf("object %q: not in order, or duplicated", o.Path)
		}
		if size, seen := sizes[o.SHA256]; seen && size != o.Size {
			return fmt.Errorf("object %q: another object has its digest and a different size", o.Path)
		}
		sizes[o.SHA256] = o.Size
		files[o.Path] = true
	}
	for _, o := range m.Objects {
		for dir := path.Dir(o.Path); dir != "."; dir = path.Dir(dir) {
			if files[dir] {
				return fmt.Errorf("object %q: %q is an object, so it cannot be a directory", o.Path, dir)
			}
		}
	}
	return nil
}

func (o Object) check() error {
	if err := checkLimits(o.Path, o.Size); err != nil {
		return err
	}
	if !IsDigest(o.SHA256) {
		return errors.New("sha256 is not 64 lower-case hex digits")
	}
	if len(o.Chunks) != chunkCount(o.Size) {
		return fmt.Errorf("%d chunks, but %d bytes need %d", len(o.Chunks), o.Size, chunkCount(o.Size))
	}
	for i, c := range o.Chunks {
		if !IsDigest(c.SHA256) || !IsDigest(c.BLAKE3) {
			return fmt.Errorf("chunk %d: a digest is not 64 lower-case hex digits", i)
		}
	}
	return nil
}

// chunkSpan returns the offset and length of chunk i in an object of size bytes.
func chunkSpan(size int64, i int) (offset, length int64) {
	offset = int64(i) * ChunkSize
	return offset, min(ChunkSize, size-offset)
}

func chunkCount(size int64) int { return int((size + ChunkSize - 1) / ChunkSize) }

// checkLimits validates an object's path and size.
func checkLimits(path string, size int64) error {
	if size < 0 || size > maxChunks*ChunkSize {
		return fmt.Errorf("size %d is out of range", size)
	}
	return checkPath(path)
}

// checkPath rejects paths that are ambiguous or would escape the directory they are joined to.
func checkPath(path string) error {
	switch {
	case !fs.ValidPath(path) || path == ".": // ValidPath also requires UTF-8
		return errors.New("path is not clean and relative")
	case len(path) > maxPath:
		return fmt.Errorf("path is longer than %d bytes", maxPath)
	case strings.ContainsFunc(path, unicode.IsControl) || strings.Contains(path, `\`):
		return errors.New("path has control characters or backslashes")
	}
	for name := range strings.SplitSeq(path, "/") {
		if len(name) > maxName {
			return fmt.Errorf("path element is longer than %d bytes", maxName)
		}
	}
	return nil
}

// IsDigest reports whether s is a 256-bit digest in lower-case hex.
func IsDigest(s string) bool { return len(s) == 64 && strings.Trim(s, "0123456789abcdef") == "" }

// MaxFiles is how many files a publication may have. Its label is the manifest's last object.
const MaxFiles = maxObjects - 1

// CheckPath reports why a publication cannot have a file with this path.
func CheckPath(path string) error { return checkPath(path) }
