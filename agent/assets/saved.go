package assets

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"rekindle/internal/osfile"
)

// The cache's manifests. Each file holds a cachedManifest.
const (
	lastFile     = "manifest.last" // the newest publication that Open has accepted, or a listing
	keptFile     = "manifest.kept" // on disks of release a5a9b47a: the last good publication
	manifestsDir = "manifests"     // every publication that Open has accepted, by ID
)

// cachedManifest is the cache's copy of a good manifest or listing. It is a single file, so manifest
// and signature always match.
type cachedManifest struct {
	Source    string         `json:"source"`
	Manifest  []byte         `json:"manifest,omitempty"`
	Signature []byte         `json:"signature,omitempty"`
	Listing   []listedObject `json:"listing,omitempty"`
}

// id returns the manifest's sha256, or "" for a listing.
func (c cachedManifest) id() string {
	if c.Manifest == nil {
		return ""
	}
	return sha256Of(c.Manifest)
}

// Kept returns the ID in keptFile, or "" if there is none.
func Kept(cacheDir string) string {
	kept, err := readCached(filepath.Join(cacheDir, keptFile))
	if err != nil {
		return ""
	}
	return kept.id()
}

func (s *Store) lastManifestPath() string { return filepath.Join(s.cache.dir, lastFile) }

// readCached reads a cached manifest without verifying it.
func readCached(path string) (cachedManifest, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return cachedManifest{}, err
	}

	var cached cachedManifest
	if err := json.Unmarshal(data, &cached); err != nil {
		return cachedManifest{}, fmt.Errorf("%s: %w", path, err)
	}
	return cached, nil
}

// loadCached reads a cached manifest and reports whether it came from a configured source and is valid
// under the configured key.
func (s *Store) loadCached(path string) (cachedManifest, bool) {
	cached, err := readCached(path)
	if err != nil {
		return cachedManifest{}, false
	}

	configured := slices.ContainsFunc(s.sources, func(src Source) bool { return src.String() == cached.Source })
	if cached.Manifest == nil {
		return cached, configured && s.options.Unverified
	}
	return cached, configured && s.trusts(cached)
}

// trusts reports whether a manifest is valid under the configured key, if there is one.
func (s *Store) trusts(c cachedManifest) bool {
	return s.key == nil || s.signed(c.Manifest, c.Signature)
}

// findCached returns the cached manifest with this ID that accept allows. The digest identifies the
// manifest, so its source does not matter.
func (c *cache) findCached(id string, accept func(cachedManifest) bool) (cachedManifest, bool) {
	for _, name := range []string{filepath.Join(manifestsDir, id), lastFile, keptFile} {
		cached, err := readCached(filepath.Join(c.dir, name))
		if err == nil && cached.id() == id && accept(cached) {
			return cached, true
		}
	}
	return cachedManifest{}, false
}

// saveByID saves a manifest under its ID. It does nothing for a listing.
func (s *Store) saveByID(ctx context.Context, found cachedManifest) error {
	if found.Manifest == nil {
		return nil
	}
	unlock, err := s.cache.lock(ctx, osfile.Shared) // otherwise Prune could remove the temporary file
	if err != nil {
		return err
	}
	defer unlock()

	dir := filepath.Join(s.cache.dir, manifestsDir)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return s.save(filepath.Join(dir, found.id()), found)
}

// copyByID saves a manifest from manifest.last or manifest.kept under its ID, which the first two
// releases did not do. A failure is only logged, so that a node with a full disk still boots from its cache.
func (s *Store) copyByID(ctx context.Context, cached cachedManifest) {
	if err := s.saveByID(ctx, cached); err != nil {
		s.options.Logger.Warn("assets: a cached manifest cannot be saved under its ID", "error", err)
	}
}
