package assets

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

func (s *Store) rollbackPath() string { return filepath.Join(s.cache.dir, keptFile) }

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

// Adopt fetches an earlier manifest by its sha256 and makes it the rollback target. A new node can then roll back to a publication that is
// healthy elsewhere.
func (s *Store) Adopt(ctx context.Context, publication string) error {
	var errs []error
	for _, src := range s.sources {
		found, err := s.read(ctx, src, publication)
		if err == nil {
			return s.save(s.rollbackPath(), found)
		}
		errs = append(errs, fmt.Errorf("%s: publication %s: %w", src, publication, err))
	}
	return errors.Join(errs...)
}
