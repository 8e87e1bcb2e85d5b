package assets

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// answer is the manifest or listing that the sources returned.
type answer struct {
	cachedManifest
	authorityErr error // why the Authority could not say what is published; nil if it could

	authoritySilent bool // the answer is a mirror's listing, and the Authority may have a manifest
}

// loadByID activates the publication with this ID, from the cache if possible.
func (s *Store) loadByID(ctx context.Context, id string) error {
	if !IsDigest(id) {
		return fmt.Errorf("publication %q: an ID is 64 lower-case hex digits", id)
	}
	if cached, ok := s.cache.findCached(id, s.trusts); ok {
		s.copyByID(ctx, cached)
		return s.activate(cached)
	}

	found, err := s.ask(ctx, id)
	if err != nil {
		return fmt.Errorf("publication %.12s: %w", id, err)
	}
	if err := s.activate(found.cachedManifest); err != nil {
		return err
	}
	return s.saveByID(ctx, found.cachedManifest)
}

// loadNewest activates the newest publication. It uses the cached one if no source is accessible, or if
// the sources return an older one.
func (s *Store) loadNewest(ctx context.Context) error {
	last, known := s.loadCached(s.lastManifestPath())
	askCtx, cancel := ctx, context.CancelFunc(func() {})
	if known {
		s.copyByID(ctx, last)
		askCtx, cancel = context.WithTimeout(ctx, staleAfter)
	}
	defer cancel()

	found, err := s.ask(askCtx, "")
	if err != nil {
		reason, _ := reasons.Of(err)
		inaccessible := reason == reasons.StoreUnreachable || reason == reasons.StoreAccessDenied || errors.Is(err, store.ErrArchived)
		if known && inaccessible && ctx.Err() == nil {
			return s.useStale(last, err)
		}
		return err
	}
	if known {
		if why := s.outdated(found, last); why != nil {
			return s.useStale(last, why)
		}
	}

	if found.authorityErr == nil || !known {
		if err := s.save(s.lastManifestPath(), found.cachedManifest); err != nil {
			return err
		}
	}
	if err := s.saveByID(ctx, found.cachedManifest); err != nil {
		return err
	}
	if found.authorityErr != nil {
		why := fmt.Errorf("the manifest is from the mirror %s, which may lag: %w", found.Source, found.authorityErr)
		return s.useStale(found.cachedManifest, why)
	}
	return s.activate(found.cachedManifest)
}

// outdated returns why the sources' answer loses to the cached manifest, or nil if it does not.
func (s *Store) outdated(found answer, last cachedManifest) error {
	offered, cached := s.publicationOf(found.cachedManifest), s.publicationOf(last)
	switch {
	case found.authoritySilent && last.Manifest != nil:
		return fmt.Errorf("%s does not answer, and the mirror %s has no manifest", s.options.Authority, found.Source)
	case !offered.Before(cached):
		return nil
	case found.authorityErr != nil:
		return fmt.Errorf("the mirror %s has publication %s, which is older than the cached %s: %w",
			found.Source, offered, cached, found.authorityErr)
	case s.isMirror(found.Source):
		return fmt.Errorf("the mirror %s has publication %s, which is older than the cached %s; update the mirror",
			found.Source, offered, cached)
	case s.isMirror(last.Source):
		// A mirror that is published to directly counts its own serials. It must not overrule the store.
		return nil
	}
	return fmt.Errorf("%s has publication %s, which is older than the cached %s: somebody put an old %s back; "+
		"to return to an earlier publication, run rekindle rollout undo", found.Source, offered, cached, storekey.Manifest)
}

// isMirror reports whether there is an Authority, and source names another source.
func (s *Store) isMirror(source string) bool {
	return s.options.Authority != nil && s.options.Authority.String() != source
}

// publicationOf identifies a manifest. It returns the zero Publication for a listing or a malformed one.
func (s *Store) publicationOf(c cachedManifest) Publication {
	m, err := ParseManifest(c.Manifest)
	if err != nil {
		return Publication{}
	}
	return identify(m, c.Manifest, c.Signature, s.key)
}

// useStale activates a manifest that may not be the newest, and records why.
func (s *Store) useStale(found cachedManifest, why error) error {
	if err := s.activate(found); err != nil {
		return fmt.Errorf("%w; the cached manifest is unusable too: %w", why, err)
	}

	s.state.Stale = why.Error()
	s.options.Logger.Warn("assets: using a manifest that may be stale", "source", found.Source, "error", why)
	return nil
}
