package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"rekindle/internal/sleep"
)

// changeAttempts limits the attempts of Change. With five masters writing at once, the unluckiest needs about five.
const changeAttempts = 12

const (
	changePause    = 50 * time.Millisecond // before the second attempt; it doubles
	maxChangePause = 2 * time.Second
)

// Change does a read-modify-write of a record, retrying on conflicts. edit receives nil if the record does not exist, and returns nil to
// leave it unchanged. An error from edit aborts the change.
//
// A write whose response was lost looks like a conflict or an error. edit is then called again and finds nothing left to do.
func Change(ctx context.Context, records Records, key string, edit func(data []byte) ([]byte, error)) error {
	for n := 0; ; n++ {
		done, err := tryChange(ctx, records, key, edit)
		if done || n == changeAttempts-1 || ctx.Err() != nil {
			return err
		}
		select {
		case <-time.After(rand.N(sleep.Backoff(n, changePause, maxChangePause))):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
	}
}

// tryChange makes one attempt. done is true if it succeeded or a retry would not help.
func tryChange(ctx context.Context, records Records, key string, edit func(data []byte) ([]byte, error)) (done bool, err error) {
	data, version, err := records.Get(ctx, key)
	if err != nil && !errors.Is(err, ErrAbsent) {
		return errors.Is(err, ErrDenied), err
	}
	if data, err = edit(data); err != nil || data == nil {
		return true, err
	}
	_, err = records.Put(ctx, key, data, version)
	return err == nil || errors.Is(err, ErrDenied), err
}
