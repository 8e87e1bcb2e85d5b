package assets

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"aead.dev/minisign"

	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

// A bundle is a plain tar archive, so that the scanner at an air gap can look inside. Each entry's name has its digest:
//
//	rekindle-bundle-SHA256.json   a bundleHeader
//	objects/SHA256                one for each of the header's Objects, in that order
const (
	bundlePrefix  = "rekindle-bundle-"
	bundleVersion = 1
	maxHeader     = 4 * maxManifest // bytes; it has two manifests in base64
)

// Why a bundle is refused.
var (
	ErrNoBundle   = errors.New("not a bundle")
	ErrCut        = errors.New("the bundle is cut short")
	ErrDamaged    = errors.New("the bundle is damaged")
	ErrForeign    = errors.New("the bundle is foreign")
	ErrOlder      = errors.New("the bundle is older than the store's publication")
	ErrIncomplete = errors.New("the bundle needs an earlier one")
)

type bundleHeader struct {
	Version     int                  `json:"version"`
	Keys        []minisign.PublicKey `json:"keys,omitempty"`
	Publication signedManifest       `json:"publication"`
	Since       Publication          `json:"since,omitzero"` // its objects are left out
	Undo        *signedManifest      `json:"undo,omitempty"` // repeats Since, with the serial after Publication's
	Objects     []string             `json:"objects"`        // digests
}

type signedManifest struct {
	Manifest   []byte   `json:"manifest"`
	Signatures []string `json:"signatures,omitempty"` // one for each key
}

// Bundle is a publication in a file. Its signatures fit the keys that it names; whether those are the cluster's, Publish decides.
type Bundle struct {
	Publication Publication
	Manifest    *Manifest

	file    *os.File
	header  bundleHeader
	signed  signedManifest               // the header's Publication, or its Undo
	objects map[string]*io.SectionReader // by digest
}

// OpenBundle reads a bundle's header and finds its objects, without reading those. The caller closes it.
func OpenBundle(path string) (*Bundle, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	b := &Bundle{file: f, objects: map[string]*io.SectionReader{}}
	archive := tar.NewReader(f)
	if err = b.readHeader(archive); err == nil {
		err = b.findObjects(archive)
	}
	if err != nil {
		return nil, errors.Join(b.explain(err), f.Close())
	}
	return b, nil
}

// Close closes the file.
func (b *Bundle) Close() error { return b.file.Close() }

// Keys returns the public keys that have signed the bundle.
func (b *Bundle) Keys() []minisign.PublicKey { return b.header.Keys }

func damagedf(format string, args ...any) error {
	return fmt.Errorf("%w: %s; copy it again", ErrDamaged, fmt.Sprintf(format, args...))
}

// explain says what an error of the tar reader means.
func (b *Bundle) explain(err error) error {
	at, _ := b.file.Seek(0, io.SeekCurrent)
	size, _ := b.file.Seek(0, io.SeekEnd)
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	switch {
	case ended && at >= size:
		return fmt.Errorf("%w: it ends after %s bytes; copy it again, or join all of its parts", ErrCut, human.Thousands(int(size)))
	case ended, errors.Is(err, tar.ErrHeader):
		return damagedf("it has no valid entry before byte %s", human.Thousands(int(at)))
	}
	return err
}

func (b *Bundle) readHeader(archive *tar.Reader) error {
	start := make([]byte, len(bundlePrefix))
	n, _ := b.file.ReadAt(start, 0) // the tar reader meets the same error
	if !strings.HasPrefix(bundlePrefix, string(start[:n])) {
		return fmt.Errorf("%w: give a cluster's directory, or the file of `rekindle bundle`, not compressed", ErrNoBundle)
	}

	entry, err := archive.Next()
	if err != nil {
		return err
	}
	if entry.Size > maxHeader {
		return damagedf("its header has %s bytes, and the limit is %d MiB", human.Thousands(int(entry.Size)), maxHeader>>20)
	}
	data, err := io.ReadAll(archive)
	if err != nil {
		return err
	}
	if entry.Name != headerName(data) {
		return damagedf("its header does not have its digest")
	}

	err = json.Unmarshal(data, &b.header)
	if b.header.Version > bundleVersion {
		return fmt.Errorf("it has format %d, and this rekindle reads %d: use the release that has made it", b.header.Version, bundleVersion)
	}
	if err != nil {
		return damagedf("its header: %v", err)
	}
	return b.use(b.header.Publication)
}

func headerName(header []byte) string { return bundlePrefix + sha256Of(header) + ".json" }

// use makes one of the header's manifests the bundle's publication.
func (b *Bundle) use(s signedManifest) (err error) {
	for i, key := range b.header.Keys {
		if i >= len(s.Signatures) || !minisign.Verify(key, s.Manifest, []byte(s.Signatures[i])) {
			return damagedf("the signature of key %016X does not fit", key.ID())
		}
	}
	if b.Manifest, err = ParseManifest(s.Manifest); err != nil {
		return damagedf("%v", err)
	}
	b.signed, b.Publication = s, identify(b.Manifest, s.Manifest, nil, nil)
	return nil
}

// UseUndo turns the bundle into the publication that takes it back.
func (b *Bundle) UseUndo() error {
	if b.header.Undo == nil {
		return errors.New("it was made without --since, so it cannot be undone: make a new bundle of the earlier directory")
	}
	return b.use(*b.header.Undo)
}

func (b *Bundle) isUndo() bool { return !bytes.Equal(b.signed.Manifest, b.header.Publication.Manifest) }

func (b *Bundle) findObjects(archive *tar.Reader) error {
	for _, digest := range b.header.Objects {
		entry, err := archive.Next()
		if err != nil {
			return err
		}
		at, err := b.file.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		if entry.Name != storekey.Object(digest) {
			return damagedf("it has %q in the place of %s", entry.Name, storekey.Object(digest))
		}
		b.objects[digest] = io.NewSectionReader(b.file, at, entry.Size)
	}

	if _, err := archive.Next(); !errors.Is(err, io.EOF) { // it skips the last object
		return cmp.Or(err, damagedf("it has more entries than its header lists"))
	}
	return nil
}
