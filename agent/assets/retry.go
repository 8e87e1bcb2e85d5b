package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

// firstPause and maxPause bound the backoff between attempts.
const (
	firstPause = 50 * time.Millisecond
	maxPause   = 10 * time.Second
)

// errTooLarge means that an object exceeds the caller's size limit.
var errTooLarge = errors.New("too large")

// retry calls try until it succeeds, fails permanently, or ctx ends.
func retry[T any](ctx context.Context, try func(context.Context) (T, error)) (result T, err error) {
	err = sleep.Retry{First: firstPause, Last: maxPause, If: isTemporary}.Do(ctx, func(ctx context.Context) (err error) {
		result, err = try(ctx)
		return err
	})
	return result, err
}

// isPermanent reports whether retrying the same source would return the same error.
func isPermanent(err error) bool {
	return IsInvalid(err) || isNotFound(err) || errors.Is(err, store.ErrDenied) || errors.Is(err, store.ErrConflict) ||
		errors.Is(err, errTooLarge) || errors.Is(err, store.ErrArchived)
}

func isTemporary(err error) bool { return !isPermanent(err) }

// getOnce reads a small object with one attempt.
func getOnce(ctx context.Context, src Source, key string, limit int64, timeout time.Duration) (_ []byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("%w: not read within %s", errStalled, timeout))
	defer cancel()
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %s: %w", src, key, cause(ctx, err))
		}
	}()
	body, err := src.Read(ctx, key, store.Range{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(io.LimitReader(body, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("%w: more than %d bytes", errTooLarge, limit)
	}
	return data, err
}

// cause returns ctx's cause if ctx has ended, which is clearer than the transport's error. Otherwise it returns err.
func cause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
