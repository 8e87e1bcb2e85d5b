package osfile

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// MapPopulate is the flag of mmap(2) that reads a mapping ahead.
const MapPopulate = unix.MAP_POPULATE

// IdentityOf returns the identity of a file that package os has described.
func IdentityOf(info fs.FileInfo) Identity {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return Identity{}
	}
	links := uint64(s.Nlink) //nolint:unconvert // arm64 has another type
	return Identity{Device: s.Dev, Inode: s.Ino, Links: links, Changed: s.Ctim.Nano(), Mode: s.Mode & 0o7777}
}

// Born returns when a file was created, or zero if its file system does not say.
func Born(f *os.File) time.Time {
	var s unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &s)
	if err != nil || s.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}
	}
	return time.Unix(s.Btime.Sec, int64(s.Btime.Nsec))
}

// Allocate grows a file to size. Where the file system can, it reserves the blocks, so that a full disk shows now.
func Allocate(f *os.File, size int64) error {
	err := unix.Fallocate(int(f.Fd()), 0, 0, size)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return f.Truncate(size)
	}
	return err
}

// StartWriteback asks the kernel to write a range to the disk now, and does not wait. It is only a hint.
func StartWriteback(f *os.File, offset, length int64) {
	_ = unix.SyncFileRange(int(f.Fd()), offset, length, unix.SYNC_FILE_RANGE_WRITE)
}

// Clone makes to share from's blocks. It fails unless the file system has reflinks.
func Clone(to, from *os.File) error { return unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) }

// RenameNew renames a file or directory without replacing an existing target, even an empty directory.
func RenameNew(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // not all file systems support RENAME_NOREPLACE
		return os.Rename(from, to)
	}
	if err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// RangeLocked reports whether a process holds a lock of fcntl(2) on the file, as etcd does on its WAL. It takes no lock itself.
func RangeLocked(f *os.File) (bool, error) {
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock)
	return err == nil && lock.Type != unix.F_UNLCK, err
}
