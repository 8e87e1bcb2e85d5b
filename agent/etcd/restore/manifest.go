package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
	"rekindle/internal/stall"
)

// readManifest reads the backup's manifest, retrying until ctx ends, and checks its etcd version against MaxEtcd.
func (b *build) readManifest(ctx context.Context, blobs store.Blobs) (m backup.Manifest, err error) {
	err = b.retry(ctx, func(ctx context.Context, _ *stall.Timer) (err error) {
		m, err = backup.ReadManifest(ctx, blobs, b.Backup)
		switch {
		case errors.Is(err, backup.ErrNewer):
			return fmt.Errorf("%w: update the agent: %w", ErrNewer, err)
		case errors.Is(err, backup.ErrDamaged), errors.Is(err, store.ErrAbsent):
			return corrupt("%w", err)
		}
		return err
	})
	if err != nil {
		return m, err
	}
	err = b.checkVersion(m.EtcdVersion)
	if err == nil && m.StorageVersion != "" { // before 3.6 databases have none
		err = b.checkVersion(m.StorageVersion)
	}
	if err != nil {
		return m, fmt.Errorf("backup %s: %w", b.Backup.ID, err)
	}
	return m, nil
}

// checkVersion rejects data written by a newer etcd minor version than MaxEtcd, which could not read it.
func (b *build) checkVersion(wrote string) error {
	theirs, err := minor(wrote)
	if err != nil {
		return corrupt("%w", err)
	}
	ours, err := minor(b.MaxEtcd)
	if err != nil {
		return err
	}
	if slices.Compare(ours[:], theirs[:]) < 0 {
		return fmt.Errorf("%w: etcd %s wrote it, and %s would run: set etcd's version to %d.%d or newer, or choose an older backup",
			ErrNewer, wrote, b.MaxEtcd, theirs[0], theirs[1])
	}
	return nil
}

// minor parses the major and minor numbers of a version.
func minor(v string) (m [2]int, err error) {
	parts := strings.SplitN(v, ".", 3) // the patch may go on, as in 3.6.16+fips.1
	if len(parts) < 2 {
		return m, fmt.Errorf("etcd version %q: want major.minor or major.minor.patch", v)
	}
	for i := range m {
		if m[i], err = strconv.Atoi(parts[i]); err != nil {
			return m, fmt.Errorf("etcd version %q: %w", v, err)
		}
	}
	return m, nil
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrCorrupt, fmt.Errorf(format, args...))
}
