package assets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// staleAfter is how long the sources are tried before the cached manifest is used. A longer time delays a boot during an outage; a
// shorter one boots more often from an outdated manifest.
const staleAfter = 15 * time.Second

// badManifest is the error for a manifest or signature that was read but is invalid.
type badManifest struct {
	signature bool
	err       error
}

func (b *badManifest) Error() string { return b.err.Error() }
func (b *badManifest) Unwrap() error { return b.err }

// ask queries the sources in order, repeatedly, until one returns a manifest or all have failed permanently. It asks for the manifest
// with this ID, or for the newest if id is "".
func (s *Store) ask(ctx context.Context, id string) (answer, error) {
	errs := make([]error, len(s.sources))
	for round := 0; ; round++ {
		for _, i := range s.manifestOrder() {
			src := s.sources[i]
			if isPermanent(errs[i]) {
				continue
			}
			found, err := s.read(ctx, src, id)
			if err == nil {
				s.health[i].recordSuccess()
				return answer{cachedManifest: found, authorityErr: s.authorityError(src, errs)}, nil
			}
			before, _ := reasons.Of(errs[i])
			now, _ := reasons.Of(err)
			if round == 0 || now != before { // S3 may be down for hours, and its error text differs each time
				s.options.Logger.Info("assets: no manifest", "source", src.String(), "error", err)
			}
			errs[i] = err
			if isTemporary(err) {
				s.health[i].recordFailure(errors.Is(err, errStalled))
			}
		}
		if s.options.Unverified && id == "" {
			if listing, done, err := s.list(ctx, errs); done {
				return answer{cachedManifest: listing, authoritySilent: s.isAuthoritySilent(errs)}, err
			}
		}
		if !slices.ContainsFunc(errs, isTemporary) {
			return answer{}, noManifest(errs)
		}
		if err := s.awaitSource(ctx, round); err != nil {
			return answer{}, noManifest(append(errs, fmt.Errorf("gave up: %w", err)))
		}
	}
}

// authorityError returns the Authority's error among errs if another source answered instead. It returns nil if the Authority confirmed
// that it has no manifest.
func (s *Store) authorityError(answered Source, errs []error) error {
	i := slices.Index(s.sources, s.options.Authority)
	if i < 0 || answered == s.options.Authority || isNotFound(errs[i]) {
		return nil
	}
	return errs[i]
}

// isAuthoritySilent reports whether the Authority has failed in a way that says nothing about its manifest.
func (s *Store) isAuthoritySilent(errs []error) bool {
	i := slices.Index(s.sources, s.options.Authority)
	return i >= 0 && isTemporary(errs[i])
}

// manifestOrder returns the order in which to query the sources for the manifest. The Authority, if set, comes first: an unsigned
// manifest is only as trustworthy as its source, and a mirror may lag.
func (s *Store) manifestOrder() []int {
	var order []int
	for i, src := range s.sources {
		if src == s.options.Authority {
			order = slices.Insert(order, 0, i)
		} else {
			order = append(order, i)
		}
	}
	return order
}

func (s *Store) awaitSource(ctx context.Context, round int) error {
	defer progress.Waiting(ctx, "assets: manifest", "one of the store's sources to answer")()
	return sleep.About(ctx, sleep.Backoff(round, firstPause, maxPause))
}

// noManifest combines the errors of all sources, under the reason that the operator should address first.
func noManifest(errs []error) error {
	err := error(failures(slices.DeleteFunc(errs, func(err error) bool { return err == nil })))
	if bad, ok := errors.AsType[*badManifest](err); ok {
		if bad.signature {
			return reasons.Fail(reasons.ManifestSignatureInvalid, "publish with --sign and the secret key that matches the configured public key", err)
		}
		return reasons.Fail(reasons.AssetCorrupt, "run rekindle publish again", err)
	}
	if slices.ContainsFunc(errs, isTemporary) {
		return unreachableError(err)
	}
	if errors.Is(err, store.ErrDenied) {
		return reasons.Fail(reasons.StoreAccessDenied, deniedHint, err)
	}
	return reasons.Fail(reasons.AssetMissing,
		"run rekindle publish DIR STORE; or, for a prefix without a manifest, set assets.unverified: true", err)
}

// read fetches and verifies the manifest with this ID, or the newest if id is "", from one source and without retries.
func (s *Store) read(ctx context.Context, src Source, id string) (cachedManifest, error) {
	data, err := getManifest(ctx, src, id, s.options.ReadTimeout)
	if err != nil {
		return cachedManifest{}, err
	}
	found := cachedManifest{Source: src.String(), Manifest: data}
	if s.key != nil {
		if found.Signature, err = findSignature(ctx, src, *s.key, data, s.options.ReadTimeout); err != nil {
			return cachedManifest{}, err
		}
	}
	if _, err := ParseManifest(data); err != nil {
		return cachedManifest{}, &badManifest{err: fmt.Errorf("%s: %w", src, err)}
	}
	return found, nil
}

func (s *Store) signed(manifest, signature []byte) bool {
	return minisign.Verify(*s.key, manifest, signature)
}

func (s *Store) save(path string, found cachedManifest) error {
	data, err := json.Marshal(found)
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(path); err == nil && string(old) == string(data) {
		return nil
	}
	if err := osfile.WriteDurably(path, data, 0o600); err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return nil
}

// activate makes the store serve a manifest or listing.
func (s *Store) activate(found cachedManifest) error {
	if found.Manifest == nil {
		s.useListing(found)
		return nil
	}
	m, err := ParseManifest(found.Manifest)
	if err != nil {
		return err
	}
	s.manifest, s.found = m, found
	s.publication = identify(m, found.Manifest, found.Signature, s.key)
	s.state = State{Source: found.Source, Manifest: s.publication.ID, Signed: s.key != nil}
	return nil
}

func byPath(a, b Object) int { return strings.Compare(a.Path, b.Path) }
