//go:build unix

package osfile

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
)

var flockModes = map[LockMode]int{Shared: unix.LOCK_SH, Exclusive: unix.LOCK_EX}

// Lock waits for an advisory lock, which lasts until the file is closed.
func Lock(f *os.File, mode LockMode) error { return unix.Flock(int(f.Fd()), flockModes[mode]) }

// TryLock is like Lock, but returns ErrLocked instead of waiting.
func TryLock(f *os.File, mode LockMode) error {
	err := unix.Flock(int(f.Fd()), flockModes[mode]|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

// OpenToLock opens a file whose lock stands for a directory. It puts nothing into the directory.
func OpenToLock(dir string) (*os.File, error) { return os.Open(dir) }

// CreateTemp creates a file in dir that can be renamed while it is open.
func CreateTemp(dir string) (*os.File, error) { return os.CreateTemp(dir, "") }

// Replace writes a temporary file, flushes it, and renames it to path. The umask applies. tempDir must be on path's file system,
// or empty to choose one.
func Replace(path string, mode fs.FileMode, tempDir string, write func(io.Writer) error) error {
	f, err := renameio.NewPendingFile(path, renameio.WithPermissions(mode), renameio.WithTempDir(tempDir))
	if err != nil {
		return err
	}
	defer f.Cleanup() //nolint:errcheck // a no-op once the file is renamed

	if err := write(f); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}

// WriteFile is Replace for content that is in memory. A file that exists keeps its mode.
func WriteFile(path string, data []byte, mode fs.FileMode, tempDir string) error {
	return renameio.WriteFile(path, data, mode, renameio.WithTempDir(tempDir))
}

// writeExactly is like WriteFile, but a new file gets this mode whatever the umask is.
func writeExactly(path string, data []byte, mode fs.FileMode, tempDir string) error {
	return renameio.WriteFile(path, data, 0, renameio.WithStaticPermissions(mode), renameio.WithTempDir(tempDir))
}

// Sync flushes a file, or the names in a directory, so that they survive a power failure.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// SpaceOf returns the size of the file system that holds dir. Free excludes what is reserved for root.
func SpaceOf(dir string) (Space, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return Space{}, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	block := int64(stat.Bsize) //nolint:unconvert // macOS has another type
	return Space{Total: int64(stat.Blocks) * block, Free: int64(stat.Bavail) * block}, nil
}

// Map calls read with the first size bytes of a file. They are valid only during the call.
func Map(f *os.File, size int64, read func([]byte) error) error {
	data, err := unix.Mmap(int(f.Fd()), 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return &fs.PathError{Op: "mmap", Path: f.Name(), Err: err}
	}
	return errors.Join(read(data), unix.Munmap(data))
}
