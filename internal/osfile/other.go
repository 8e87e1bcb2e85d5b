//go:build !linux

package osfile

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// MapPopulate is zero, because only Linux reads a mapping ahead.
const MapPopulate = 0

// IdentityOf returns only the permissions. The other fields serve a node's caches and checks.
func IdentityOf(info fs.FileInfo) Identity { return Identity{Mode: uint32(info.Mode().Perm())} }

// Born returns zero, because only a node asks when a file was created.
func Born(*os.File) time.Time { return time.Time{} }

// Allocate grows a file to size.
func Allocate(f *os.File, size int64) error { return f.Truncate(size) }

// StartWriteback does nothing, because only Linux takes this hint.
func StartWriteback(*os.File, int64, int64) {}

// Clone always fails, so the caller copies.
func Clone(_, _ *os.File) error { return errors.ErrUnsupported }

// RenameNew renames a file or directory, unless the target exists.
func RenameNew(from, to string) error {
	if _, err := os.Lstat(to); err == nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: fs.ErrExist}
	}
	return os.Rename(from, to)
}

// RangeLocked reports whether a process holds the lock that etcd takes on its WAL. Outside Linux that is the lock of TryLock. The file
// stays locked until it is closed.
func RangeLocked(f *os.File) (bool, error) {
	err := TryLock(f, Shared)
	if errors.Is(err, ErrLocked) {
		return true, nil
	}
	return false, err
}
