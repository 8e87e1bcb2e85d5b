package assets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
)

// list lists the first source without a manifest as an unverified prefix. done is false if no source has reported a missing
// manifest yet, or if the listing failed.
func (s *Store) list(ctx context.Context, errs []error) (found cachedManifest, done bool, err error) {
	if s.key != nil {
		return found, true, reasons.Fail(reasons.ManifestSignatureInvalid, "publish with --sign, or remove the key from the config: an unverified prefix cannot be signed", failures(errs))
	}
	i := slices.IndexFunc(errs, isNotFound)
	if i < 0 {
		return found, false, nil
	}
	src := s.sources[i]
	found = cachedManifest{Source: src.String(), Listing: []listedObject{}}
	for blob, err := range src.All(ctx, "") {
		if errors.Is(err, ErrNoListing) {
			break // its objects are resolved one by one
		}
		if err != nil {
			s.options.Logger.Info("assets: no listing", "source", src.String(), "error", err)
			errs[i] = fmt.Errorf("%s: listing: %w", src, err)
			return found, false, nil
		}
		info := listedAs(blob)
		if strings.HasSuffix(info.Key, "/") {
			continue // folder placeholder created by a web console
		}
		if err := checkLimits(info.Key, info.Size); err != nil {
			s.options.Logger.Warn("assets: object ignored", "source", src.String(), "path", info.Key, "error", err)
			continue
		}
		if found.Listing = append(found.Listing, info); len(found.Listing) > maxObjects {
			return found, true, reasons.Fail(reasons.ConfigInvalid, "give the store a prefix of its own",
				fmt.Errorf("%s: more than %d objects", src, maxObjects))
		}
	}
	return found, true, nil
}

// listedObject is the cached listing entry for an object of an unverified prefix.
type listedObject struct {
	Key  string
	Size int64
	ETag string // its version
}

func listedAs(b store.Blob) listedObject { return listedObject{b.Key, b.Size, string(b.Version)} }

func (s *Store) useListing(found cachedManifest) {
	s.manifest, s.found = manifestWithoutDigests(found.Listing), found
	s.state = State{Source: found.Source, Unverified: true}
	s.lister = slices.IndexFunc(s.sources, func(src Source) bool { return src.String() == found.Source })
	s.options.Logger.Warn("assets: the store has no manifest; nothing that comes from it is verified", "source", found.Source)
}

func manifestWithoutDigests(listing []listedObject) *Manifest {
	m := &Manifest{Version: manifestVersion}
	for _, info := range listing {
		m.Objects = append(m.Objects, unverifiedObject(info))
	}
	slices.SortFunc(m.Objects, byPath)
	return m
}

func unverifiedObject(i listedObject) Object { return Object{Path: i.Key, Size: i.Size, ETag: i.ETag} }

// resolve looks up an object that is not in the listing of an unverified prefix, and caches the result for boots without the store.
func (s *Store) resolve(ctx context.Context, path string) (Object, error) {
	if err := checkPath(path); err != nil {
		return Object{}, fmt.Errorf("asset %q: %w", path, err)
	}
	info, err := s.stat(ctx, path)
	if err == nil {
		err = checkLimits(info.Key, info.Size)
	}
	switch {
	case isNotFound(err):
		return Object{}, reasons.Fail(reasons.AssetMissing, "copy it to the store", fmt.Errorf("asset %s: %w", path, err))
	case errors.Is(err, store.ErrDenied):
		return Object{}, reasons.Fail(reasons.StoreAccessDenied, deniedHint, fmt.Errorf("asset %s: %w", path, err))
	case err != nil:
		return Object{}, reasons.Fail(reasons.StoreUnreachable, "check the route from this subnet to the store", fmt.Errorf("asset %s: %w", path, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, found := s.manifest.Lookup(path); !found {
		s.found.Listing = append(s.found.Listing, info)
		s.manifest = manifestWithoutDigests(s.found.Listing)
	}
	return unverifiedObject(info), s.save(s.lastManifestPath(), s.found)
}

func (s *Store) stat(ctx context.Context, path string) (listedObject, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	src := s.sources[s.lister]
	return retry(ctx, func(ctx context.Context) (listedObject, error) {
		ctx, cancel := context.WithTimeoutCause(ctx, s.options.ReadTimeout, errStalled)
		defer cancel()
		blob, err := src.Stat(ctx, path)
		if err != nil {
			err = fmt.Errorf("%s: %w", src, cause(ctx, err))
		}
		return listedAs(blob), err
	})
}
