package assets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"rekindle/internal/osfile"
)

// Prune removes cached manifests and objects, and returns the number of bytes freed. It keeps the
// store's own publication, those in manifest.last and manifest.kept, and those with the IDs in keep;
// an empty ID is ignored. It waits for downloads in progress.
//
// Prune removes nothing if the store is stale. If a manifest to keep cannot be read from the cache, it
// removes nothing and returns an error.
func (s *Store) Prune(ctx context.Context, keep ...string) (freed int64, err error) {
	if s.state.Stale != "" {
		return 0, nil
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	unlock, err := s.cache.lock(ctx, osfile.Exclusive)
	if err != nil {
		return 0, err
	}
	defer unlock()

	// The manifests are read under the lock, because another Store may have opened a newer publication
	// and fetched its objects while Prune waited.
	manifests, objects, err := s.namesToKeep(keep)
	if err != nil {
		return 0, fmt.Errorf("cache: nothing is pruned: %w", err)
	}

	errSweep := s.cache.sweep()
	ofManifests, errManifests := removeOthers(filepath.Join(s.cache.dir, manifestsDir), manifests)
	ofObjects, errObjects := removeOthers(filepath.Join(s.cache.dir, "objects"), objects)
	if err := errors.Join(errSweep, errManifests, errObjects); err != nil {
		return ofManifests + ofObjects, fmt.Errorf("cache: %w", err)
	}
	return ofManifests + ofObjects, nil
}

// IsCached reports whether the cache has the manifest of a publication.
func (s *Store) IsCached(id string) bool {
	_, found := s.cache.findCached(id, func(cachedManifest) bool { return true })
	return found
}

// namesToKeep returns the names in the cache of the manifests and of the objects that Prune keeps.
func (s *Store) namesToKeep(ids []string) (manifests, objects map[string]bool, err error) {
	others, err := s.manifestsToKeep(ids)
	if err != nil {
		return nil, nil, err
	}

	manifests = map[string]bool{s.publication.ID: true}
	all := []*Manifest{s.Manifest()}
	for _, cached := range others {
		m := manifestWithoutDigests(cached.Listing)
		if cached.Manifest != nil {
			m, err = ParseManifest(cached.Manifest)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("publication %.12s: %w", cached.id(), err)
		}
		manifests[cached.id()] = true
		all = append(all, m)
	}

	objects = map[string]bool{}
	for _, m := range all {
		for _, o := range m.Objects {
			objects[o.name()] = true
		}
	}
	return manifests, objects, nil
}

// manifestsToKeep reads manifest.last and manifest.kept, if they exist, and the manifests with these IDs.
func (s *Store) manifestsToKeep(ids []string) ([]cachedManifest, error) {
	var all []cachedManifest
	for _, name := range []string{lastFile, keptFile} {
		cached, err := readCached(filepath.Join(s.cache.dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, cached)
	}

	for _, id := range ids {
		if id == "" || id == s.publication.ID {
			continue
		}
		cached, ok := s.cache.findCached(id, func(cachedManifest) bool { return true })
		if !ok {
			return nil, fmt.Errorf("publication %.12s: its manifest is missing or damaged", id)
		}
		all = append(all, cached)
	}
	return all, nil
}

// removeOthers removes the files in dir whose names, up to the first dot, are not in keep. It returns
// the number of bytes freed.
func removeOthers(dir string, keep map[string]bool) (freed int64, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}

	for _, entry := range entries {
		name, _, _ := strings.Cut(entry.Name(), ".")
		if name != "" && keep[name] {
			continue
		}
		if info, err := entry.Info(); err == nil {
			freed += info.Size()
		}
		if err := os.Remove(filepath.Join(dir, entry.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return freed, err
		}
	}
	return freed, nil
}
