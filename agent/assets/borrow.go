package assets

import (
	"context"
	"slices"
)

// Borrow adds another publication's objects to this store, if wanted accepts their paths and the store has no object there. It returns
// how many it has added. The other publication is verified like the store's own.
func (s *Store) Borrow(ctx context.Context, id string, wanted func(path string) bool) (int, error) {
	options := s.options
	options.Publication = id
	lender, err := Open(ctx, options)
	if err != nil {
		return 0, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	more := slices.DeleteFunc(slices.Clone(lender.Manifest().Objects), func(o Object) bool {
		_, has := s.manifest.Lookup(o.Path)
		return has || !wanted(o.Path)
	})

	merged := *s.manifest // callers of Manifest may still read the old one
	merged.Objects = slices.SortedFunc(slices.Values(slices.Concat(merged.Objects, more)), byPath)
	s.manifest = &merged
	return len(more), nil
}
