// Package osfile has the operations on files that package os lacks: locks, atomic replacement, and hints to the kernel. Nodes run Linux.
// The versions for macOS and Windows serve the operator's commands.
package osfile

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// LockMode says who else may hold a lock at the same time.
type LockMode int

// The modes of a lock.
const (
	Shared    LockMode = iota // other shared locks
	Exclusive                 // no other lock
)

// ErrLocked means that another open file holds the lock.
var ErrLocked = errors.New("another process has locked it")

// Identity is the metadata that tells one file from another. Fields that the system does not report are zero.
type Identity struct {
	Device, Inode, Links uint64
	Changed              int64  // the ctime, in nanoseconds
	Mode                 uint32 // permissions, with the setuid, setgid and sticky bits as chmod(2) numbers them
}

// Space is the size of a file system, in bytes.
type Space struct{ Total, Free int64 }

// Mode converts permissions from chmod(2)'s numbers to those of package os.
func Mode(bits uint32) fs.FileMode {
	mode := fs.FileMode(bits).Perm()
	for bit, flag := range map[uint32]fs.FileMode{0o4000: fs.ModeSetuid, 0o2000: fs.ModeSetgid, 0o1000: fs.ModeSticky} {
		if bits&bit != 0 {
			mode |= flag
		}
	}
	return mode
}

// WriteDurably replaces a file atomically, through a temporary file beside it whose name begins with a dot. Once it returns, the new
// file survives a power failure. A file that exists keeps its mode, and a new one gets this mode whatever the umask is.
func WriteDurably(path string, data []byte, mode fs.FileMode) error {
	dir := filepath.Dir(path)
	if err := writeExactly(path, data, mode, dir); err != nil {
		return err
	}
	return Sync(dir)
}
