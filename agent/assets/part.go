package assets

import (
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/osfile"
)

// part is a partly downloaded object. Several workers write to it, each to different chunks.
type part struct {
	object Object
	cache  *cache
	file   *os.File // locked while it is open

	resumed bool         // some chunks may already be on disk, so each is hashed before it is fetched
	left    atomic.Int64 // requests that are not done yet
	span    *progress.Span
	synced  bool // finish syncs the file to disk
}

// Errors that openPart returns when there is nothing to download.
var (
	errBusy   = errors.New("another process is fetching it")
	errCached = errors.New("already cached")
)

// openPart starts or resumes a download, or returns errBusy or errCached.
func (c *cache) openPart(o Object, synced bool) (_ *part, err error) {
	path := c.file(o) + ".part"
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	p := &part{object: o, cache: c, file: f, synced: synced}
	defer func() {
		if err != nil {
			p.file.Close()
		}
	}()
	if !tryLock(f, osfile.Exclusive) || !sameFile(f, path) { // locked, or complete and renamed since it was opened
		return nil, errBusy
	}
	if c.has(o) { // another writer completed it before we took the lock
		return nil, errors.Join(errCached, os.Remove(path))
	}
	if err := p.adopt(path); err != nil {
		return nil, err
	}
	if err := p.allocate(); err != nil {
		return nil, err
	}
	return p, nil
}

// adopt reuses a cached object that has no valid stamp, because it was touched or the cache was copied. Only its bad chunks are fetched.
func (p *part) adopt(path string) error {
	if p.object.SHA256 == "" {
		return nil // without digests it cannot be verified
	}
	final, err := os.OpenFile(p.cache.file(p.object), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		if !tryLock(final, osfile.Exclusive) {
			return errors.Join(errBusy, final.Close())
		}
		err = os.Rename(p.cache.file(p.object), path)
	}
	if errors.Is(err, syscall.ETXTBSY) { // it is being executed; leave that inode alone and download a new copy
		return nil
	}
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	p.file.Close()
	p.file = final
	return nil
}

// allocate reserves the object's blocks, so that a full disk is detected before the transfer starts.
func (p *part) allocate() error {
	info, err := p.file.Stat()
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	p.resumed = info.Size() > 0 && p.object.SHA256 != ""
	if info.Size() > p.object.Size {
		err = p.file.Truncate(p.object.Size)
	} else if p.object.Size > 0 {
		err = osfile.Allocate(p.file, p.object.Size)
	}
	return diskError(p.cache, p.object, err)
}

// pieces returns the number of pieces to fetch. An object without digests is one piece, because joined pieces could not be verified.
func (p *part) pieces() int {
	if p.object.SHA256 == "" {
		return int(min(1, p.object.Size))
	}
	return len(p.object.Chunks)
}

// spanOf returns the offset and length of piece i.
func (p *part) spanOf(i int) (offset, length int64) {
	if p.object.SHA256 == "" {
		return 0, p.object.Size
	}
	return chunkSpan(p.object.Size, i)
}

// hasChunk reports whether chunk i is already on disk and matches its digest.
func (p *part) hasChunk(i int, d digest, h hash.Hash, buf []byte) bool {
	if !p.resumed {
		return false
	}
	offset, length := chunkSpan(p.object.Size, i)
	h.Reset()
	_, err := io.CopyBuffer(struct{ io.Writer }{h}, struct{ io.Reader }{io.NewSectionReader(p.file, offset, length)}, buf)
	return err == nil && sum(h) == d.of(p.object.Chunks[i])
}

// flush starts writeback of the verified chunk i if finish will sync the file.
func (p *part) flush(i int) {
	if p.synced {
		offset, length := p.spanOf(i)
		osfile.StartWriteback(p.file, offset, length)
	}
}

// finish renames the completed object to its final name.
func (p *part) finish() (err error) {
	defer p.file.Close()
	defer func() { p.span.Done(err) }()
	if p.synced {
		if err := p.file.Sync(); err != nil {
			return diskError(p.cache, p.object, err)
		}
	}
	final := p.cache.file(p.object)
	err = os.Rename(final+".part", final)
	if err == nil && p.synced {
		err = osfile.Sync(filepath.Dir(final))
	}
	if err == nil {
		err = p.cache.writeStamp(p.object, p.synced)
	}
	if err != nil {
		return fmt.Errorf("cache: %w", err)
	}
	return nil
}

// abandon closes an unfinished download. Its data stays on disk for the next attempt.
func (p *part) abandon() {
	if p.left.Load() > 0 {
		p.span.Done(errors.New("not completed"))
		p.file.Close()
	}
}

func sameFile(f *os.File, path string) bool {
	a, errA := f.Stat()
	b, errB := os.Stat(path)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// diskError wraps err, and adds a hint if the disk is full.
func diskError(c *cache, o Object, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("cache: %w", err)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG) {
		return reasons.Fail(reasons.ApplyFailed,
			fmt.Sprintf("the disk of %s is full: it needs %d MiB for this object; enlarge the volume, or free space", c.dir, o.Size>>20+1), err)
	}
	return err
}
