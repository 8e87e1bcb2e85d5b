package assets

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// statTimeout limits the request that checks the manifest for changes.
const statTimeout = 10 * time.Second

// Follower polls a store's manifest. While the manifest is unchanged, each poll costs one HEAD request. It is not safe for concurrent use.
type Follower struct {
	options Options
	version store.Version // of the manifest in store; empty if unknown
	store   *Store
}

// Follow returns a Follower. It needs its own cache directory: a boot that cannot reach the store needs the previous boot's manifest and
// objects, not a newer, partly downloaded set.
func Follow(options Options) *Follower { return &Follower{options: options} }

// Current returns the store as currently published. If no source responds, it uses the cached manifest and State reports it as stale.
func (f *Follower) Current(ctx context.Context) (*Store, error) {
	source := f.options.Authority
	if source == nil && len(f.options.Sources) > 0 {
		source = f.options.Sources[0]
	}
	if source == nil {
		return nil, errors.New("assets: no source")
	}
	statCtx, cancel := context.WithTimeout(ctx, statTimeout)
	info, err := source.Stat(statCtx, storekey.Manifest)
	cancel()
	if err == nil && info.Version != "" && info.Version == f.version {
		return f.store, nil
	}
	now, errOpen := Open(ctx, f.options)
	if errOpen != nil {
		return nil, errOpen
	}
	f.store, f.version = now, ""
	if err == nil && now.state.Stale == "" && now.state.Source == source.String() {
		f.version = info.Version
	}
	return now, nil
}
