package restore

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"rekindle/internal/sleep"
	"rekindle/internal/stall"
)

const (
	firstPause = 50 * time.Millisecond
	lastPause  = 10 * time.Second
)

// retry calls try until it succeeds, fails permanently, or ctx ends. A stalled attempt is cancelled.
func (b *build) retry(ctx context.Context, try func(ctx context.Context, w *stall.Timer) error) error {
	return b.retries().Do(ctx, func(ctx context.Context) error { return b.attempt(ctx, try) })
}

// retries says how reads of the backup are repeated.
func (b *build) retries() sleep.Retry {
	return sleep.Retry{
		First: firstPause,
		Last:  lastPause,
		If:    func(err error) bool { return !isPermanent(err) },
		Notify: func(attempt int, err error) {
			b.Log.Warn("reading the backup failed, retrying", "backup", b.Backup.ID, "attempt", attempt, "error", err)
		},
	}
}

// attempt calls try once, under a watchdog.
func (b *build) attempt(ctx context.Context, try func(ctx context.Context, w *stall.Timer) error) error {
	ctx, w := stall.Start(ctx, b.stallTimeout, errors.New("the download stalled"))
	defer w.Stop()
	err := try(ctx, w)
	if err != nil && ctx.Err() != nil && !isPermanent(err) {
		return errors.Join(context.Cause(ctx), err)
	}
	return err
}

// isPermanent reports whether a retry would fail the same way, because the backup is unusable or the local disk failed.
func isPermanent(err error) bool {
	_, disk := errors.AsType[*diskError](err)
	return disk || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNewer)
}

// counted wraps r to count the fetched bytes and reset the watchdog.
func (b *build) counted(r io.Reader, w *stall.Timer) io.Reader {
	return &counted{r, w, &b.result.Fetched}
}

type counted struct {
	io.Reader
	watch *stall.Timer
	bytes *int64 // added to atomically
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	if n > 0 {
		c.watch.Reset()
		atomic.AddInt64(c.bytes, int64(n))
	}
	return n, err
}
