package images

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// lockPoll is the pause between two attempts to take the lock.
const lockPoll = 100 * time.Millisecond

// lock keeps the importers of a running node apart: its units, a resync, and Additional. They share the record.
func (im *Importer) lock(ctx context.Context) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()

	dir, err := im.Host.Path(Dir)
	if err := errors.Join(err, im.Host.MkdirAll(Dir)); err != nil {
		return nil, err
	}
	file, err := osfile.OpenToLock(dir)
	if err != nil {
		return nil, err
	}

	for {
		err := osfile.TryLock(file, osfile.Exclusive)
		if err == nil {
			return func() { _ = file.Close() }, nil
		}
		if !errors.Is(err, osfile.ErrLocked) || sleep.For(ctx, lockPoll) != nil {
			return nil, errors.Join(fmt.Errorf("waiting for another import of images: %w", err), file.Close())
		}
	}
}
