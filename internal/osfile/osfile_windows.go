package osfile

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

var lockFlags = map[LockMode]uint32{Shared: 0, Exclusive: windows.LOCKFILE_EXCLUSIVE_LOCK}

// Lock waits for an advisory lock, which lasts until the file is closed.
func Lock(f *os.File, mode LockMode) error { return lock(f, lockFlags[mode]) }

// TryLock is like Lock, but returns ErrLocked instead of waiting.
func TryLock(f *os.File, mode LockMode) error {
	err := lock(f, lockFlags[mode]|windows.LOCKFILE_FAIL_IMMEDIATELY)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return ErrLocked
	}
	return err
}

// lock locks the byte that bbolt locks. Locks on Windows block reads and writes, so it is beyond the end of any file.
func lock(f *os.File, flags uint32) error {
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{Offset: math.MaxUint32, OffsetHigh: math.MaxUint32})
}

// OpenToLock opens a file whose lock stands for a directory. Windows cannot lock a directory, so the file is among the user's
// temporary ones, and excludes only that user's processes.
func OpenToLock(dir string) (*os.File, error) {
	whole, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("rekindle-%x.lock", sha256.Sum256([]byte(strings.ToLower(whole))))
	return os.OpenFile(filepath.Join(os.TempDir(), name), os.O_CREATE|os.O_RDWR, 0o600)
}

// CreateTemp creates a file in dir that can be renamed while it is open.
func CreateTemp(dir string) (*os.File, error) {
	path := filepath.Join(dir, "."+rand.Text())
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}

	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, share, nil, windows.CREATE_NEW,
		windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// Replace writes a temporary file, flushes it, and renames it to path. The file inherits its directory's permissions. tempDir must be on
// path's volume, or empty for path's directory.
func Replace(path string, _ fs.FileMode, tempDir string, write func(io.Writer) error) error {
	f, err := CreateTemp(cmp.Or(tempDir, filepath.Dir(path)))
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())

	if err := errors.Join(write(f), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// WriteFile is Replace for content that is in memory.
func WriteFile(path string, data []byte, mode fs.FileMode, tempDir string) error {
	return Replace(path, mode, tempDir, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// writeExactly is WriteFile, because Windows has no umask.
func writeExactly(path string, data []byte, mode fs.FileMode, tempDir string) error {
	return WriteFile(path, data, mode, tempDir)
}

// Sync flushes a file. Windows cannot flush a directory.
func Sync(path string) error {
	if info, err := os.Stat(path); err != nil || info.IsDir() {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// SpaceOf returns the size of the volume that holds dir. Free respects the user's quota.
func SpaceOf(dir string) (Space, error) {
	var free, total uint64
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	}
	if err != nil {
		return Space{}, &fs.PathError{Op: "free space", Path: dir, Err: err}
	}
	return Space{Total: int64(total), Free: int64(free)}, nil
}

// Map calls read with the first size bytes of a file. They are valid only during the call.
func Map(f *os.File, size int64, read func([]byte) error) error {
	mapping, err := windows.CreateFileMapping(windows.Handle(f.Fd()), nil, windows.PAGE_READONLY, 0, 0, nil)
	if err != nil {
		return &fs.PathError{Op: "map", Path: f.Name(), Err: err}
	}
	defer windows.CloseHandle(mapping)

	address, err := windows.MapViewOfFile(mapping, windows.FILE_MAP_READ, 0, 0, uintptr(size))
	if err != nil {
		return &fs.PathError{Op: "map", Path: f.Name(), Err: err}
	}
	return errors.Join(read(unsafe.Slice((*byte)(unsafe.Add(nil, address)), size)), windows.UnmapViewOfFile(address))
}
