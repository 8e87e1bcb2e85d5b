package assets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

func (s *Store) rollbackPath() string { return filepath.Join(s.cache.dir, "manifest.kept") }

// SaveRollbackTarget saves the current manifest for rollbacks: a store opened with Options.Refused falls back to it, and Prune spares
// its objects. It does nothing for a prefix without a manifest.
func (s *Store) SaveRollbackTarget() error {
	if s.state.Unverified || s.RollbackTarget() == s.state.Manifest {
		return nil
	}
	return s.save(s.rollbackPath(), s.found)
}

// RollbackTarget returns the sha256 of the rollback target, or "" if there is none.
func (s *Store) RollbackTarget() string {
	previous, ok := s.loadCached(s.rollbackPath())
	if !ok || previous.Manifest == nil {
		return ""
	}
	return sha256Of(previous.Manifest)
}

// editionKey returns the key at which a manifest remains available, by sha256, after a newer one is published.
func editionKey(edition string) string { return objectKey(edition) + ".json" }

// Adopt fetches an earlier manifest by its sha256 and makes it the rollback target. A new node can then roll back to an edition that is
// healthy elsewhere.
func (s *Store) Adopt(ctx context.Context, edition string) error {
	var errs []error
	for _, src := range s.sources {
		found, err := s.read(ctx, src, editionKey(edition))
		if err == nil && sha256Of(found.Manifest) != edition {
			err = errors.New("manifest sha256 mismatch")
		}
		if err == nil {
			return s.save(s.rollbackPath(), found)
		}
		errs = append(errs, fmt.Errorf("%s: edition %s: %w", src, edition, err))
	}
	return errors.Join(errs...)
}

// loadCached reads a cached manifest and reports whether it came from a configured source and is valid under the configured key.
func (s *Store) loadCached(path string) (cachedManifest, bool) {
	var last cachedManifest
	data, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(data, &last) != nil {
		return cachedManifest{}, false
	}
	configured := slices.ContainsFunc(s.sources, func(src Source) bool { return src.String() == last.Source })
	if last.Manifest == nil {
		return last, configured && s.options.Unverified
	}
	return last, configured && (s.key == nil || s.signed(last.Manifest, last.Signature))
}

// rollbackObjects returns the objects of the rollback target.
func (s *Store) rollbackObjects() []Object {
	previous, ok := s.loadCached(s.rollbackPath())
	if !ok || previous.Manifest == nil {
		return nil
	}
	m, err := ParseManifest(previous.Manifest)
	if err != nil {
		return nil // written in another format version
	}
	return m.Objects
}
