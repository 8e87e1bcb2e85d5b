package delta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

// upload stores a delta, retrying for up to MaxLag.
func (r *run) upload(ctx context.Context, d *Delta) error {
	var body bytes.Buffer
	if err := Write(&body, d); err != nil {
		return fmt.Errorf("%w: %w", ErrGap, err) // the delta is too large
	}
	key := r.base.DeltaKey(d.Base, d.Last)
	retryCtx, cancel := context.WithTimeout(ctx, r.Options.MaxLag)
	defer cancel()
	for n := 0; ; n++ {
		err := r.attempt(retryCtx, key, body.Bytes(), d)
		if err == nil || errors.Is(err, ErrFenced) || errors.Is(err, ErrGap) {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		r.Log.Warn("deltas: upload failed, retrying", "key", key, "error", err)
		r.report(err)
		if sleep.About(retryCtx, sleep.Backoff(n, 100*time.Millisecond, 10*time.Second)) != nil && ctx.Err() == nil {
			return fmt.Errorf("%w: not stored within %s: %w", ErrBehind, r.Options.MaxLag, err)
		}
	}
}

func (r *run) attempt(ctx context.Context, key string, body []byte, d *Delta) error {
	ctx, cancel := context.WithTimeout(ctx, r.Options.MaxLag/4)
	defer cancel()
	if err := r.Fence(ctx); err != nil {
		return fmt.Errorf("before storing %s: %w", key, err)
	}
	if !r.historyChecked {
		if err := r.checkHistory(ctx); err != nil {
			return err
		}
		r.historyChecked = true
	}
	_, err := r.Blobs.Upload(ctx, key, bytes.NewReader(body))
	if errors.Is(err, store.ErrConflict) {
		return r.compare(ctx, key, d)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// compare checks that an existing object has the same changes as d, in which case d counts as stored. The object is either ours after a
// lost response, or from another member that followed the same backup. The leases may differ.
func (r *run) compare(ctx context.Context, key string, d *Delta) error {
	other, err := r.readDelta(ctx, key)
	if err != nil {
		return err
	}
	if other.UID != d.UID || other.Generation != d.Generation || !equal(other.Changes, d.Changes) {
		return fmt.Errorf("%s exists and holds other changes: %w", key, ErrGap)
	}
	return nil
}

func equal(a, b []*mvccpb.Event) bool {
	if len(a) != len(b) {
		return false
	}
	var left, right []byte
	for i := range a {
		var errs [2]error
		left, errs[0] = appendEvent(left[:0], a[i])
		right, errs[1] = appendEvent(right[:0], b[i])
		if errors.Join(errs[:]...) != nil || !bytes.Equal(left, right) {
			return false
		}
	}
	return true
}
