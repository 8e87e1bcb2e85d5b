package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/status/progress"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// callTimeout applies to calls whose context has no deadline.
const callTimeout = 30 * time.Minute

// chunksPerRequest is the maximum number of adjacent chunks in one request. More hides latency; fewer keeps all workers busy until the
// end of a large object.
const chunksPerRequest = 4

// Fetch downloads objects into the cache. When it returns nil, each one is at File(o), complete and verified. Chunks downloaded before an
// error or an agent restart are kept and not downloaded again.
//
// Errors carry AssetCorrupt, AssetMissing, StoreAccessDenied or StoreUnreachable. Temporary failures are retried until
// ctx ends, or callTimeout if ctx has no deadline.
func (s *Store) Fetch(ctx context.Context, objects ...Object) error {
	if missing := s.missing(objects); len(missing) > 0 {
		if err := s.fetch(ctx, missing); err != nil {
			return err
		}
	}
	if s.options.SyncLater {
		return nil
	}
	return s.syncObjects(ctx, objects) // another process may have left objects unsynced; ours are already synced
}

func (s *Store) fetch(ctx context.Context, missing []Object) (err error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	if current := progress.Current(ctx); current == nil || current.Name != "assets" {
		var span *progress.Span
		ctx, span = progress.Step(ctx, "assets")
		defer func() { span.Done(err) }()
	}
	unlock, err := s.cache.lock(ctx, osfile.Shared)
	if err != nil {
		return err
	}
	defer unlock()

	var parts []*part
	defer func() {
		for _, p := range parts {
			p.abandon()
		}
	}()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(s.options.Parallel)
	for len(missing) > 0 {
		// Objects that another process is fetching go last, so two agents that fetch the same objects in different orders cannot deadlock.
		var busy []Object
		for _, o := range missing {
			switch p, err := s.startDownload(ctx, group, o); {
			case errors.Is(err, errCached):
			case errors.Is(err, errBusy):
				busy = append(busy, o)
			case err != nil:
				group.Go(func() error { return fmt.Errorf("asset %s: %w", o.Path, err) })
			default:
				parts = append(parts, p)
			}
		}
		if missing = busy; len(busy) > 0 {
			waited := progress.Waiting(ctx, "assets: "+busy[0].Path, "another process or goroutine that is fetching it")
			err := sleep.For(ctx, 50*time.Millisecond)
			waited()
			if err != nil {
				break
			}
		}
	}
	if err := group.Wait(); err != nil || len(missing) == 0 {
		return err
	}
	return fmt.Errorf("asset %s: another process is fetching it: %w", missing[0].Path, context.Cause(ctx))
}

// startDownload schedules an object's download on group, a few adjacent chunks per task. The last task to finish renames it into place.
func (s *Store) startDownload(ctx context.Context, group *errgroup.Group, o Object) (*part, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	p, err := s.cache.openPart(o, !s.options.SyncLater)
	if err != nil {
		return nil, err
	}
	_, p.span = progress.Step(ctx, o.Path)
	p.span.Attempt()
	runs := max(1, (p.pieces()+chunksPerRequest-1)/chunksPerRequest)
	p.left.Store(int64(runs))
	for n := range runs {
		group.Go(func() error {
			err := newWorker(s, p).do(ctx, n*chunksPerRequest, min((n+1)*chunksPerRequest, p.pieces()))
			if err == nil && p.left.Add(-1) == 0 {
				err = p.finish()
			}
			if err != nil {
				return fmt.Errorf("asset %s: %w", o.Path, err)
			}
			return nil
		})
	}
	return p, nil
}

// missing returns the objects that are not cached, without duplicates. The largest come first, so that long downloads start early.
func (s *Store) missing(objects []Object) []Object {
	seen := make(map[string]bool, len(objects))
	var missing []Object
	for _, o := range objects {
		if !seen[o.name()] && !s.cache.has(o) {
			missing = append(missing, o)
		}
		seen[o.name()] = true
	}
	slices.SortStableFunc(missing, func(a, b Object) int { return cmp.Compare(b.Size, a.Size) })
	return missing
}

// withDefaultTimeout applies callTimeout if ctx has no deadline.
func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, callTimeout)
}
