package restore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
	"rekindle/internal/stall"
)

const (
	deltasAhead  = 32 << 20  // stored bytes of the deltas that wait in memory
	deltaReaders = 64        // 15 minutes have 450 deltas, and S3 takes tens of milliseconds for each
	deltaLimit   = 512 << 20 // maximum size of one delta, in bytes
)

// deltaResult is the result of reading one delta.
type deltaResult struct {
	*delta.Delta
	err error
}

// download is a delta as the store has it.
type download struct {
	data []byte
	err  error
}

// prefetch returns a channel that gets the deltas in order, until ctx ends. It downloads many at once, but decodes only the next one:
// the versions of one large object decode to a thousand times their stored size.
func (b *build) prefetch(ctx context.Context, g *errgroup.Group, blobs store.Blobs, all []backup.DeltaEntry) <-chan deltaResult {
	room, downloads := semaphore.NewWeighted(deltasAhead), make([]chan download, len(all))
	for i := range downloads {
		downloads[i] = make(chan download, 1)
	}
	g.Go(func() error {
		for i, entry := range all {
			if room.Acquire(ctx, weight(entry)) != nil {
				break
			}
			g.Go(func() error {
				downloads[i] <- b.download(ctx, blobs, entry.Key)
				return nil
			})
		}
		return nil
	})

	decoded := make(chan deltaResult)
	g.Go(func() error {
		for i, entry := range all {
			var next deltaResult
			select {
			case got := <-downloads[i]:
				next = got.decode(entry.Key)
			case <-ctx.Done():
				return nil
			}
			room.Release(weight(entry))

			select {
			case decoded <- next:
			case <-ctx.Done():
				return nil
			}
		}
		return nil
	})
	return decoded
}

// weight returns a delta's share of deltasAhead. Small deltas are rounded up so that at most deltaReaders are read at once.
func weight(d backup.DeltaEntry) int64 {
	return min(max(d.Stored, deltasAhead/deltaReaders), deltasAhead)
}

// download reads one delta. It reads a damaged delta a second time, in case it was corrupted in transit.
func (b *build) download(ctx context.Context, blobs store.Blobs, key string) (got download) {
	for range 2 {
		var openErr error
		err := b.retry(ctx, func(ctx context.Context, w *stall.Timer) error {
			body, err := blobs.Open(ctx, key, 0, 0)
			openErr = err
			if errors.Is(err, store.ErrAbsent) {
				return nil
			}
			if err != nil {
				return err
			}
			defer body.Close()
			got.data, err = io.ReadAll(io.LimitReader(b.counted(body, w), deltaLimit))
			return err
		})

		got.err = errors.Join(err, openErr)
		if _, whole := delta.CutBLAKE3(got.data); whole || got.err != nil {
			break
		}
	}
	return got
}

func (d download) decode(key string) deltaResult {
	if d.err != nil {
		return deltaResult{err: fmt.Errorf("%s: %w", key, d.err)}
	}

	decoded, err := delta.Decode(d.data)
	switch {
	case errors.Is(err, delta.ErrDamaged):
		return deltaResult{err: fmt.Errorf("%s: %w", key, err)}
	case err != nil:
		return deltaResult{err: fmt.Errorf("%s: %w: %w", key, ErrNewer, err)}
	}
	return deltaResult{Delta: decoded}
}
