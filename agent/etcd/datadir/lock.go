package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// errBusy means that etcd is running on the data.
var errBusy = errors.New("etcd is running on it")

// busy reports whether a process has the data open for writing. It never blocks. It locks the database only briefly, which a starting
// etcd tolerates. It only queries the WAL locks, because etcd fails immediately if one of them is held.
func busy(data string) (bool, error) {
	guard, err := lockShared(dbPath(data))
	switch {
	case errors.Is(err, errBusy):
		return true, nil
	case err == nil:
		guard.Close()
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errIrregular) && !errors.Is(err, syscall.ENOTDIR):
		return false, err
	}
	names, err := fs.Glob(os.DirFS(walDir(data)), "*.wal")
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if locked, err := locked(filepath.Join(walDir(data), name)); locked || err != nil {
			return locked, err
		}
	}
	return false, nil
}

// Running reports whether etcd is running on the data in a member's directory. It does not block.
func Running(dir string) (bool, error) { return busy(Data(dir)) }

// AwaitUnlocked waits until nothing locks a data directory that this process has written and closed. A child that was forked meanwhile
// shares the locks of the WAL until it calls exec. For that long the data looks Busy, and etcd does not start on it.
func AwaitUnlocked(ctx context.Context, data string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	for {
		if held, err := busy(data); err != nil || !held {
			return err
		}
		if err := sleep.For(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("%s is still locked: %w: find the process with `lsof +D`, and stop it", data, err)
		}
	}
}

// stopped returns an error if etcd is running on the data.
func stopped(data string) error {
	held, err := busy(data)
	if err == nil && held {
		err = fmt.Errorf("%w: stop it first", errBusy)
	}
	return err
}

// lockShared takes a shared lock on a database, which keeps etcd from starting on it until the file is closed.
func lockShared(path string) (*os.File, error) {
	file, err := openRegular(path)
	if err != nil {
		return nil, err
	}
	err = osfile.TryLock(file, osfile.Shared)
	if err == nil {
		return file, nil
	}
	file.Close()
	if errors.Is(err, osfile.ErrLocked) {
		return nil, errBusy
	}
	return nil, fmt.Errorf("%s: lock: %w", path, err)
}

// locked reports whether a process holds the kind of lock that etcd takes on a WAL file.
func locked(path string) (bool, error) {
	file, err := openRegular(path)
	if errors.Is(err, errIrregular) {
		return false, nil
	}
	if err != nil {
		return false, ignoreAbsent(err)
	}
	defer file.Close()
	held, err := osfile.RangeLocked(file)
	if err != nil {
		return false, fmt.Errorf("%s: lock: %w", path, err)
	}
	return held, nil
}
