package restore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"go.etcd.io/etcd/server/v3/storage/wal"

	"rekindle/agent/etcd/datadir"
	"rekindle/internal/osfile"
)

// diskError is a local disk error, which retrying the download cannot fix.
type diskError struct{ error }

func (e *diskError) Unwrap() error { return e.error }

func disk(err error) error {
	if err == nil {
		return nil
	}
	return &diskError{err}
}

// spaceNeeded returns the disk space for a database of size bytes: bbolt grows it on writes, and etcd keeps two WAL files of 64 MiB.
func spaceNeeded(size int64) int64 { return size + size/20 + 2*wal.SegmentSizeBytes }

// begin creates an empty Part, provided that room bytes are free.
func (b *build) begin(room int64) error {
	b.needed = room
	if _, err := os.Lstat(b.Dir); err == nil {
		return errors.New("it exists; set it aside first")
	} else if !errors.Is(err, fs.ErrNotExist) {
		return disk(err)
	}
	if err := b.step("remove Part"); err != nil {
		return disk(err)
	}
	if err := os.RemoveAll(b.Part); err != nil {
		return disk(err)
	}
	if err := b.sameDisk(); err != nil {
		return err
	}
	free, err := b.free(filepath.Dir(b.Part))
	if err != nil {
		return disk(err)
	}
	if free < b.needed {
		return disk(syscall.ENOSPC)
	}
	if err := b.step("make Part"); err != nil {
		return disk(err)
	}
	return disk(os.MkdirAll(b.snapDir(), 0o700))
}

// sameDisk checks up front that Part and Dir are on the same file system, which the final rename requires.
func (b *build) sameDisk() error {
	dir, err := os.Stat(filepath.Dir(b.Dir))
	if err != nil {
		return disk(err)
	}
	part, err := os.Stat(filepath.Dir(b.Part))
	if err != nil {
		return disk(err)
	}
	if osfile.IdentityOf(dir).Device != osfile.IdentityOf(part).Device {
		return disk(fmt.Errorf("%s is on another file system: it could not be renamed", b.Part))
	}
	return nil
}

// withSpaceHint adds a hint to err if the disk is full.
func (b *build) withSpaceHint(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	left := "unknown"
	if free, problem := b.free(filepath.Dir(b.Part)); problem == nil {
		left = fmt.Sprintf("%d MiB", free>>20)
	}
	return fmt.Errorf("%w: %s needs %d MiB, free space is %s: enlarge the volume or free space", err, b.Part, b.needed>>20+1, left)
}

// create creates the database file and preallocates it, so that a full disk is detected early.
func (b *build) create(size int64) (_ *os.File, err error) {
	if err := b.step("create db"); err != nil {
		return nil, disk(err)
	}
	file, err := os.OpenFile(b.dbFile(), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, disk(err)
	}
	if err = b.step("allocate db"); err == nil {
		err = osfile.Allocate(file, size)
	}
	if err != nil {
		return nil, errors.Join(disk(fmt.Errorf("%s: %w", b.dbFile(), err)), file.Close())
	}
	return file, nil
}

// importFile moves, clones or copies a database file into Part.
func (b *build) importFile(ctx context.Context, path string) error {
	from, err := os.Open(path)
	if err != nil {
		return disk(err)
	}
	defer from.Close()
	info, err := from.Stat()
	if err != nil {
		return disk(err)
	}
	if !info.Mode().IsRegular() {
		return disk(fmt.Errorf("%s: not a regular file", path))
	}
	// Lock as bbolt does, so this fails if etcd has the file open. The lock survives the rename into Part.
	if err := osfile.TryLock(from, osfile.Shared); err != nil {
		return disk(fmt.Errorf("%s: %w: stop the etcd that uses it", path, err))
	}
	room := spaceNeeded(info.Size())
	if b.Move {
		room -= info.Size()
	}
	if err := b.begin(room); err != nil {
		return err
	}
	b.Progress(0, info.Size())
	if err := b.step("take db"); err != nil {
		return disk(err)
	}
	if !b.Move || os.Rename(path, b.dbFile()) != nil {
		err = datadir.Copy(ctx, path, b.dbFile())
	}
	if err == nil && info.Size()%512 == sha256.Size {
		err = b.stripChecksum(info.Size() - sha256.Size)
	}
	b.Progress(info.Size(), info.Size())
	return disk(err)
}

// stripChecksum verifies a snapshot's trailing checksum against the preceding size bytes, then truncates it.
func (b *build) stripChecksum(size int64) (err error) {
	file, err := os.OpenFile(b.dbFile(), os.O_RDWR, 0)
	if err != nil {
		return disk(err)
	}
	defer func() { err = errors.Join(err, disk(file.Close())) }()
	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(file, 0, size)); err != nil {
		return disk(err)
	}
	var sum [sha256.Size]byte
	if _, err := file.ReadAt(sum[:], size); err != nil {
		return disk(err)
	}
	if [sha256.Size]byte(h.Sum(nil)) != sum {
		return corrupt("the checksum at the end of the snapshot does not match its content")
	}
	return disk(file.Truncate(size))
}
