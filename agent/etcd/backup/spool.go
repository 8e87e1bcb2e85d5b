package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/zeebo/blake3"

	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
	"rekindle/internal/stall"
)

// Snapshots are spooled to the node's disk first so that a slow store cannot hold up etcd, which retains every page that a snapshot may
// still need (etcd#18509).

const (
	spoolPattern = "etcd-snapshot-*.spool"
	spoolCheck   = 8 << 20 // bytes between free space checks
	spoolBuffer  = 256 << 10
	releasePause = 50 * time.Millisecond
	unlimited    = math.MaxInt64 // as a rate
)

// spool is an unlinked temporary file, so its space is freed however the process exits.
type spool struct {
	*os.File
	size   int64    // of the database; during the download, bytes received so far
	sha256 string   // of the database, verified against etcd's checksum
	blake3 []string // of each chunk as it came from etcd
}

// sweep removes spool files left by a process that exited between creating and unlinking them.
func sweep(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, spoolPattern))
	for _, path := range paths {
		if gone := os.Remove(path); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
	}
	return err
}

func newSpool(dir string) (*spool, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := sweep(dir); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(dir, spoolPattern)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, errors.Join(err, file.Close())
	}
	return &spool{File: file}, nil
}

// release closes the spool. With slowly, it first frees its blocks in steps, because freeing them at once holds up other writes to the disk.
func (s *spool) release(ctx context.Context, slowly bool) {
	for size := s.size - ChunkSize; slowly && size > 0; size -= ChunkSize {
		if s.Truncate(size) != nil || sleep.For(ctx, releasePause) != nil {
			break
		}
	}
	_ = s.Close() // nothing in it is needed any more
}

// checkSpace returns an error unless the disk has need bytes free.
func checkSpace(dir string, free func(dir string) (int64, error), need int64) error {
	have, err := free(dir)
	if err != nil {
		return fmt.Errorf("free space of %s: %w", dir, err)
	}
	if have < need {
		return fmt.Errorf("%s: %d MiB are free, but %d MiB are needed to keep the snapshot and the node's reserve: make room, or give the agent another directory for it",
			dir, have>>20, (need+1<<20-1)>>20)
	}
	return nil
}

// FreeSpace returns how many bytes the agent can write to the file system that holds dir.
func FreeSpace(dir string) (int64, error) {
	space, err := osfile.SpaceOf(dir)
	return space.Free, err
}

// Download writes a member's snapshot to an empty file: the database followed by etcd's checksum, which it verifies and returns. It calls
// progress with the number of bytes received, periodically and on completion.
func Download(ctx context.Context, from Source, to *os.File, progress func(done int64)) (sum string, err error) {
	s := &spool{File: to}
	report := func() error {
		progress(s.size)
		return nil
	}
	if err := s.receive(ctx, from, unlimited, stallLimit, report); err != nil {
		return "", err
	}
	progress(s.size + sha256.Size)
	return s.sha256, nil
}

// receive downloads a member's snapshot at up to rate bytes per second. It fails if no data arrives for patience.
func (s *spool) receive(ctx context.Context, from Source, rate int64, patience time.Duration, checkRoom func() error) error {
	ctx, watch := stall.Start(ctx, patience, errors.New("etcd stopped sending, so its disk may be failing"))
	defer watch.Stop()
	answer, err := from.SnapshotWithVersion(ctx)
	if err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return fmt.Errorf("snapshot: %w", err)
	}
	// Only Close unblocks a pending read; cancelling the context does not.
	stop := context.AfterFunc(ctx, func() { _ = answer.Snapshot.Close() })
	defer func() {
		if stop() {
			_ = answer.Snapshot.Close()
		}
	}()
	return s.fill(ctx, answer.Snapshot, rate, watch, checkRoom)
}

// fill copies etcd's stream into the spool at up to rate bytes per second and verifies its checksum. It calls checkRoom periodically.
func (s *spool) fill(ctx context.Context, stream io.Reader, rate int64, timer *stall.Timer, checkRoom func() error) error {
	begun := time.Now()
	digests := &digests{whole: sha256.New(), chunk: blake3.New()}
	buffer := make([]byte, spoolBuffer)
	var checked, flushed int64
	for {
		timer.Reset()
		n, err := io.ReadAtLeast(stream, buffer, 1) // after an internal error, etcd goes silent forever
		timer.Pause()
		digests.add(buffer[:n])
		if _, err := s.Write(buffer[:n]); err != nil {
			return fmt.Errorf("spool: %w", err)
		}
		s.size += int64(n)
		if s.size-flushed >= spoolBuffer {
			// Otherwise the kernel writes all of it at once, and etcd's own writes to that disk wait for a second or more.
			osfile.StartWriteback(s.File, flushed, s.size-flushed)
			flushed = s.size
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			if cause := context.Cause(ctx); cause != nil {
				err = cause
			}
			return fmt.Errorf("snapshot: after %d bytes: %w", s.size, err)
		}
		pace(ctx, begun, s.size, rate)
		if s.size-checked >= spoolCheck {
			checked = s.size
			if err := checkRoom(); err != nil {
				return fmt.Errorf("spool: %w", err)
			}
		}
	}
	return s.seal(digests)
}

// pace sleeps until the rate limit allows size bytes. If ctx ends, the next read reports it.
func pace(ctx context.Context, begun time.Time, size, rate int64) {
	wait := time.Duration(float64(size)/float64(rate)*float64(time.Second)) - time.Since(begun)
	if wait < time.Millisecond {
		return
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// What seal finds. Receive has other remedies for them.
var (
	errNoChecksum = errors.New("truncated, or etcd's trailing checksum is missing")
	errChecksum   = errors.New("etcd says")
)

// seal verifies the checksum that etcd appends to a snapshot, as etcd expects of its clients. The checksum stays at the end of the file,
// where bbolt ignores it.
func (s *spool) seal(digests *digests) error {
	if s.size <= sha256.Size || s.size%512 != sha256.Size {
		return fmt.Errorf("snapshot: %d bytes: %w: try again", s.size, errNoChecksum)
	}
	got, want := digests.finish()
	if !bytes.Equal(got, want) {
		return fmt.Errorf("snapshot: its sha256 is %x, but %w %x: try again", got, errChecksum, want)
	}
	s.size, s.sha256, s.blake3 = s.size-sha256.Size, fmt.Sprintf("%x", got), digests.chunks
	return nil
}

// digests hashes a stream except for its last 32 bytes, which are etcd's checksum.
type digests struct {
	whole  hash.Hash
	chunk  *blake3.Hasher
	chunks []string
	filled int    // bytes in the current chunk
	tail   []byte // the last bytes so far, up to 32
}

func (d *digests) add(data []byte) {
	d.tail = append(d.tail, data...)
	if over := len(d.tail) - sha256.Size; over > 0 {
		d.hash(d.tail[:over])
		d.tail = append(d.tail[:0], d.tail[over:]...)
	}
}

func (d *digests) hash(data []byte) {
	d.whole.Write(data)
	for len(data) > 0 {
		n := min(len(data), ChunkSize-d.filled)
		_, _ = d.chunk.Write(data[:n]) // never an error
		if d.filled += n; d.filled == ChunkSize {
			d.cut()
		}
		data = data[n:]
	}
}

func (d *digests) cut() {
	d.chunks = append(d.chunks, fmt.Sprintf("%x", d.chunk.Sum(nil)))
	d.chunk.Reset()
	d.filled = 0
}

func (d *digests) finish() (got, want []byte) {
	if d.filled > 0 {
		d.cut()
	}
	return d.whole.Sum(nil), d.tail
}
