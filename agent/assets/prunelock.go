package assets

import (
	"context"
	"fmt"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// PruneWait limits the wait for a running prune. One that has died is noticed after store.LeaseDuration.
const PruneWait = 15 * time.Minute

// PruneLock returns the lock under which objects are removed from a store. Package prune has the protocol.
func PruneLock(target Target, holder string) *store.Lock {
	lock := store.NewLock(overArchives{target}, storekey.PruneLock, holder, nil)
	lock.FailIfDenied = true
	return lock
}

func readPruneLock(ctx context.Context, target Target) (store.LockState, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	state, err := retry(ctx, PruneLock(target, "").State)
	if isNotFound(err) {
		return store.LockState{}, nil
	}
	return state, err
}

// outlastPrune returns once the store has the draft's objects, and no prune can remove them. The draft's
// manifest must be stored under its ID, where every prune that begins from now on sees it.
func outlastPrune(ctx context.Context, options PublishOptions, d draft, before store.LockState) error {
	now, err := readPruneLock(ctx, options.Target)
	if err != nil || now.Holder == "" && now == before {
		return err
	}

	if now.Holder != "" {
		if err := awaitPrune(ctx, options, now.Holder); err != nil {
			return fmt.Errorf("waiting for rekindle prune: %w; let it finish, or end it", err)
		}
	}
	if d.upload != nil {
		return d.upload(ctx)
	}
	return CheckStored(ctx, options, &Manifest{Objects: d.objects})
}

// awaitPrune takes the lock for a moment. That also stops a prune that has stalled, should it go on.
func awaitPrune(ctx context.Context, options PublishOptions, holder string) error {
	ctx, cancel := context.WithTimeout(ctx, PruneWait)
	defer cancel()

	options.warn(fmt.Sprintf("waiting for %q to finish, or to be silent for a minute", holder))
	release, _, err := PruneLock(options.Target, "rekindle publish").Acquire(ctx)
	if err != nil {
		return err
	}
	return release(ctx)
}
