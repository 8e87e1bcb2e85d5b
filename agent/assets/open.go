package assets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"
	"github.com/google/renameio/v2"

	"rekindle/agent/fsync"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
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

// cachedManifest is the cache's copy of the last good manifest or listing. It is a single file, so manifest and signature always match.
type cachedManifest struct {
	Source    string         `json:"source"`
	Manifest  []byte         `json:"manifest,omitempty"`
	Signature []byte         `json:"signature,omitempty"`
	Listing   []listedObject `json:"listing,omitempty"`
}

func (s *Store) lastManifestPath() string { return filepath.Join(s.cache.dir, "manifest.last") }

// load reads the manifest from the sources, or from the cache if none of them is accessible.
func (s *Store) load(ctx context.Context) error {
	last, known := s.loadCached(s.lastManifestPath())
	loadCtx, cancel := ctx, context.CancelFunc(func() {})
	if known {
		loadCtx, cancel = context.WithTimeout(ctx, staleAfter)
	}
	defer cancel()
	err := s.loadFromSources(loadCtx)
	if err == nil || !known || ctx.Err() != nil {
		return err
	}
	if reason, _ := reasons.Of(err); reason != reasons.StoreUnreachable && reason != reasons.StoreAccessDenied {
		return err
	}
	if errLast := s.use(last); errLast != nil {
		return fmt.Errorf("%w; the cached manifest is unusable too: %w", err, errLast)
	}
	s.state.Stale = err.Error()
	s.options.Logger.Warn("assets: the store cannot be read; using the cached manifest", "source", last.Source, "error", err)
	return nil
}

// loadFromSources queries the sources in order, repeatedly, until one returns a manifest or all have failed permanently.
func (s *Store) loadFromSources(ctx context.Context) error {
	errs := make([]error, len(s.sources))
	for round := 0; ; round++ {
		for _, i := range s.manifestOrder() {
			src := s.sources[i]
			if isPermanent(errs[i]) {
				continue
			}
			found, err := s.read(ctx, src, manifestKey)
			if err == nil {
				s.health[i].recordSuccess()
				return s.accept(found)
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
		if s.options.Unverified {
			if done, err := s.loadListing(ctx, errs); done {
				return err
			}
		}
		if !slices.ContainsFunc(errs, isTemporary) {
			return noManifest(errs)
		}
		if err := s.awaitSource(ctx, round); err != nil {
			return noManifest(append(errs, fmt.Errorf("gave up: %w", err)))
		}
	}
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
	return sleep.For(ctx, sleep.Backoff(round, firstPause, maxPause))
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
		return reasons.Fail(reasons.StoreUnreachable, unreachableHint, err)
	}
	if errors.Is(err, store.ErrDenied) {
		return reasons.Fail(reasons.StoreAccessDenied, deniedHint, err)
	}
	return reasons.Fail(reasons.AssetMissing,
		"run rekindle publish DIR STORE; or, for a prefix without a manifest, set assets.unverified: true", err)
}

// read fetches and verifies a manifest from one source, without retries.
func (s *Store) read(ctx context.Context, src Source, key string) (cachedManifest, error) {
	data, err := getOnce(ctx, src, key, maxManifest, s.options.ReadTimeout)
	if err != nil {
		return cachedManifest{}, err
	}
	found := cachedManifest{Source: src.String(), Manifest: data}
	if s.key != nil {
		if found.Signature, err = s.signatureOf(ctx, src, data); err != nil {
			return cachedManifest{}, err
		}
	}
	if _, err := ParseManifest(data); err != nil {
		return cachedManifest{}, &badManifest{err: fmt.Errorf("%s: %w", src, err)}
	}
	return found, nil
}

// signatureOf finds the signature that matches manifest. A publisher writes the signature under the manifest's digest, then the manifest,
// then the signature under its well-known name. One of the two names therefore always matches, even between these writes or on a mirror
// that copied the files at different times, and replacing the manifest is a single atomic write.
func (s *Store) signatureOf(ctx context.Context, src Source, manifest []byte) ([]byte, error) {
	missing := 0
	for _, key := range []string{signatureKey, signedKey(manifest)} {
		signature, err := getOnce(ctx, src, key, 4096, s.options.ReadTimeout)
		switch {
		case err == nil && s.signed(manifest, signature):
			return signature, nil
		case isNotFound(err):
			missing++
		case err != nil:
			return nil, err
		}
	}
	problem := "not made with the key that the config names, or is for another manifest"
	if missing == 2 {
		problem = "missing"
	}
	return nil, &badManifest{true, fmt.Errorf("%s: %s: signature is %s", src, manifestKey, problem)}
}

// signedKey returns the key of this manifest's signature, whether or not the manifest is current.
func signedKey(manifest []byte) string { return objectKey(sha256Of(manifest)) + ".minisig" }

func (s *Store) signed(manifest, signature []byte) bool {
	return minisign.Verify(*s.key, manifest, signature)
}

// accept activates a manifest and caches it for boots that cannot reach the store.
func (s *Store) accept(found cachedManifest) error {
	if err := s.use(found); err != nil {
		return err
	}
	return s.save(s.lastManifestPath(), found)
}

func (s *Store) save(path string, found cachedManifest) error {
	data, err := json.Marshal(found)
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(path); err == nil && string(old) == string(data) {
		return nil
	}
	if err = renameio.WriteFile(path, data, 0o644); err == nil {
		err = fsync.Path(filepath.Dir(path))
	}
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return nil
}

// use activates a manifest or listing. If the manifest is Options.Refused, it activates the rollback target instead.
func (s *Store) use(found cachedManifest) error {
	refused := ""
	if sum := sha256Of(found.Manifest); found.Manifest != nil && sum == s.options.Refused {
		if previous, ok := s.loadCached(s.rollbackPath()); ok && previous.Manifest != nil {
			found, refused = previous, sum
		}
	}
	if found.Manifest == nil {
		s.useListing(found)
		return nil
	}
	m, err := ParseManifest(found.Manifest)
	if err != nil {
		return err
	}
	s.manifest, s.found = m, found
	s.state = State{Source: found.Source, Manifest: sha256Of(found.Manifest), Signed: s.key != nil, Refused: refused}
	return nil
}

func byPath(a, b Object) int { return strings.Compare(a.Path, b.Path) }
