package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/osfile"
)

// Options configures a Store. Sources and CacheDir are required; other zero values get defaults.
type Options struct {
	Sources    []Source // in order of preference; the first one with a manifest wins
	Authority  Source   // the source to query first for the manifest, when mirrors are preferred for objects
	CacheDir   string   // /var/lib/rekindle/cache
	PublicKey  string   // minisign key, as in minisign.pub; if empty, the signature is not checked
	Unverified bool     // accept a prefix that was filled file by file and has no manifest
	SyncLater  bool     // Fetch does not sync; the caller calls Sync later
	Logger     *slog.Logger

	Publication string // if set, Open opens the publication with this sha256, not the newest

	Parallel    int           // requests at a time; default 16
	ReadTimeout time.Duration // a request is abandoned after this long without data; default 10 s
}

func (o Options) withDefaults() Options {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Parallel = cmp.Or(o.Parallel, 16)
	o.ReadTimeout = cmp.Or(o.ReadTimeout, 10*time.Second)
	return o
}

// Store gives access to the objects of one manifest through the cache. It is safe for concurrent use. A new manifest needs a new Store.
type Store struct {
	options Options
	sources []Source
	health  []health // one per source
	cache   *cache
	key     *minisign.PublicKey // nil if no key is configured
	state   State
	found   cachedManifest // the manifest or listing that state describes
	lister  int            // for an unverified prefix: the source that listed it, the only one where its ETags are valid

	publication Publication

	mu       sync.Mutex // guards manifest in a store that resolves paths one by one
	manifest *Manifest
}

// State describes a store in `rekindle status`.
type State struct {
	Source     string `json:"source"`         // where the manifest or the listing is from
	Manifest   string `json:"manifest"`       // sha256 of manifest.json; empty when unverified
	Objects    int    `json:"objects"`        // number of objects
	Signed     bool   `json:"signed"`         // the manifest's signature was verified
	Unverified bool   `json:"unverified"`     // there is no manifest: nothing is verified
	Stale      string `json:"stale,omitzero"` // why the manifest may not be the newest, or empty
}

// Open reads the manifest from the first source that has one, and verifies its signature if a key is configured. If the sources are
// unreachable or deny access, it uses the last verified copy and marks it stale, so a node with a warm cache boots without its store. A
// missing, malformed or badly signed manifest is an error even with a warm cache, because the operator must see it.
//
// The store is also stale if a mirror's manifest is used because the Authority could not be read, or if the cached manifest is used
// because the sources return one that is Before it.
//
// With Options.Publication, Open takes that manifest from the cache without any request, or else from any source. The store is then
// never stale, and the cache's record of the newest publication does not change.
func Open(ctx context.Context, options Options) (_ *Store, err error) {
	ctx, span := progress.Step(ctx, "manifest")
	defer func() { span.Done(err) }()
	s := &Store{options: options.withDefaults(), sources: options.Sources, health: make([]health, len(options.Sources))}
	if len(s.sources) == 0 {
		return nil, reasons.Fail(reasons.ConfigInvalid, "set store: s3://BUCKET/PREFIX", errors.New("assets: no source"))
	}
	if options.PublicKey != "" {
		s.key = new(minisign.PublicKey)
		if err := s.key.UnmarshalText([]byte(options.PublicKey)); err != nil {
			return nil, reasons.Fail(reasons.ConfigInvalid, "use the line of minisign.pub that begins with RW", fmt.Errorf("assets: %w", err))
		}
	}
	if s.cache, err = openCache(options.CacheDir); err != nil {
		return nil, fmt.Errorf("assets: %w", err)
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	if options.Publication != "" {
		err = s.loadByID(ctx, options.Publication)
	} else {
		err = s.loadNewest(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("assets: %w", err)
	}
	return s, nil
}

// Manifest returns all objects of the store. For an unverified prefix it is built from the listing and has no digests; over https, which
// cannot list, it holds the objects that Lookup has found so far.
func (s *Store) Manifest() *Manifest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.manifest
}

// State describes the store for status.
func (s *Store) State() State {
	state := s.state
	state.Objects = len(s.Manifest().Objects)
	return state
}

// Lookup returns the object at path, or an AssetMissing error.
func (s *Store) Lookup(ctx context.Context, path string) (Object, error) {
	if o, ok := s.Manifest().Lookup(path); ok {
		return o, nil
	}
	if s.state.Unverified {
		return s.resolve(ctx, path)
	}
	return Object{}, reasons.Fail(reasons.AssetMissing, "add it to the directory that you publish, and run rekindle publish",
		fmt.Errorf("asset %s: %w in the manifest of %s", path, store.ErrAbsent, s.state.Source))
}

// File returns the path of a fetched object. Callers must not modify the file.
func (s *Store) File(o Object) string { return s.cache.file(o) }

// maxRead bounds Read, in bytes.
const maxRead = 32 << 20

// Read fetches the small object at path and returns its content.
func (s *Store) Read(ctx context.Context, path string) ([]byte, error) {
	o, err := s.Lookup(ctx, path)
	if err != nil {
		return nil, err
	}
	if o.Size > maxRead {
		return nil, fmt.Errorf("asset %s: %d bytes is too large to be read at once; fetch it", path, o.Size)
	}
	if err := s.Fetch(ctx, o); err != nil {
		return nil, err
	}
	return os.ReadFile(s.File(o))
}

// Sync flushes the objects that Fetch wrote under SyncLater to disk. If the machine crashes first, the next boot hashes them again and
// refetches the lost chunks. A default gp3 volume (125 MB/s) takes 8 s to write a GiB that downloads in 1 s, so a boot should not wait
// for Sync; baking an image must.
func (s *Store) Sync(ctx context.Context) error {
	unlock, err := s.cache.lock(ctx, osfile.Shared) // otherwise Prune could remove files that are still being written
	if err != nil {
		return err
	}
	defer unlock()
	return s.syncObjects(ctx, s.Manifest().Objects)
}

func (s *Store) syncObjects(ctx context.Context, objects []Object) error {
	for _, o := range objects {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("sync: %w", context.Cause(ctx))
		}
		if !s.cache.unsynced(o) {
			continue
		}
		if err := s.cache.syncObject(o); err != nil {
			return fmt.Errorf("asset %s: sync: %w", o.Path, err)
		}
	}
	return nil
}

// locate returns the object's key in its source.
func (s *Store) locate(o Object) string {
	if o.SHA256 == "" {
		return o.Path
	}
	return storekey.Object(o.SHA256)
}

// serves reports whether source i may deliver the object.
func (s *Store) serves(i int, o Object) bool { return o.SHA256 != "" || i == s.lister }
