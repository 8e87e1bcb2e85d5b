package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
	"rekindle/internal/osfile"
	"rekindle/internal/stall"
)

const (
	rangeLow  = 8 << 20  // frames are added to a request until it has this many bytes,
	rangeHigh = 16 << 20 // unless it would then exceed this many
	// writeStep is how much is written at once. Larger writes to the page cache took several times as long on ext4 and
	// Linux 6.18: docs/decisions/009-restore.md.
	writeStep = 64 << 10
)

// span is the chunks [from, to), which one request reads.
type span struct{ from, to int }

// spans splits snapshot.zst into requests.
func spans(chunks []backup.Chunk) (all []span) {
	for from := 0; from < len(chunks); {
		to, length := from+1, chunks[from].Length
		for to < len(chunks) && length < rangeLow && length+chunks[to].Length <= rangeHigh {
			length += chunks[to].Length
			to++
		}
		all = append(all, span{from, to})
		from = to
	}
	return all
}

// fetcher downloads the chunks of snapshot.zst and writes them to the database file. Each request buffers one frame. The slots limit how
// many chunks are decoded at once, which bounds memory use.
type fetcher struct {
	*build
	blobs  store.Blobs
	key    string
	file   *os.File
	slots  chan *slot
	frames sync.Pool    // of *[]byte
	done   atomic.Int64 // bytes of the database
}

// slot holds the decoder and buffer for one chunk.
type slot struct {
	decoder *zstd.Decoder
	chunk   []byte
}

// fetch downloads the whole snapshot.
func (b *build) fetch(ctx context.Context, blobs store.Blobs) (err error) {
	m := b.result.Manifest
	file, err := b.create(m.Size)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk(file.Close())) }()
	all := spans(m.Chunks)
	workers := min(b.Parallel, len(all))
	f := &fetcher{build: b, blobs: blobs, key: b.Backup.SnapshotKey(), file: file,
		slots: make(chan *slot, min(workers, runtime.GOMAXPROCS(0))), frames: sync.Pool{New: func() any { return new([]byte) }}}
	for range cap(f.slots) {
		decoder, err := backup.Decoder()
		if err != nil {
			return fmt.Errorf("zstd: %w", err)
		}
		defer decoder.Close()
		f.slots <- &slot{decoder, make([]byte, 0, backup.ChunkSize)}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(workers)
	for _, s := range all {
		g.Go(func() error {
			if ctx.Err() != nil { // another request failed, or the deadline passed
				return context.Cause(ctx)
			}
			return f.read(ctx, s)
		})
	}
	if err := g.Wait(); err != nil {
		return fmt.Errorf("%s: %w", f.key, err)
	}
	return nil
}

// read downloads the chunks of s, retrying as needed.
func (f *fetcher) read(ctx context.Context, s span) error {
	frame := f.frames.Get().(*[]byte)
	defer f.frames.Put(frame)
	failed, mismatched := 0, 0 // consecutive failures; corrupt copies of chunk s.from
	for {
		arrived := 0
		err := f.attempt(ctx, func(ctx context.Context, w *stall.Timer) (err error) {
			arrived, err = f.stream(ctx, w, s, frame)
			return err
		})
		if s.from += arrived; arrived > 0 {
			failed, mismatched = 0, 0
		}
		if err == nil {
			return nil
		}
		err = fmt.Errorf("chunk %d: %w", s.from, err)
		if errors.Is(err, backup.ErrDamaged) {
			if mismatched++; mismatched == 2 {
				return corrupt("%w, twice", err)
			}
		} else if sizeErr := f.checkSize(ctx); sizeErr != nil {
			return errors.Join(sizeErr, err)
		}
		failed++
		if err := f.retries().After(ctx, failed, err); err != nil {
			return err
		}
	}
}

// stream reads the chunks of s in one request, and returns how many arrived before err.
func (f *fetcher) stream(ctx context.Context, w *stall.Timer, s span, frame *[]byte) (arrived int, err error) {
	chunks := f.result.Manifest.Chunks
	first, last := chunks[s.from], chunks[s.to-1]
	body, err := f.blobs.Open(ctx, f.key, first.Offset, last.Offset+last.Length-first.Offset)
	if errors.Is(err, store.ErrAbsent) {
		return 0, corrupt("it has a manifest, but no snapshot: %w", err)
	}
	if err != nil {
		return 0, err
	}
	defer body.Close()
	from := f.counted(body, w)
	for i := s.from; i < s.to; i++ {
		if int64(cap(*frame)) < chunks[i].Length {
			*frame = make([]byte, chunks[i].Length)
		}
		data := (*frame)[:chunks[i].Length]
		if _, err := io.ReadFull(from, data); err != nil {
			return arrived, err
		}
		w.Pause()
		if err := f.place(ctx, i, data); err != nil {
			return arrived, err
		}
		w.Reset()
		arrived++
	}
	return arrived, nil
}

// place decodes a frame, verifies it against the manifest, and writes it at its offset.
func (f *fetcher) place(ctx context.Context, i int, frame []byte) error {
	var s *slot
	select {
	case s = <-f.slots:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	offset, size := f.result.Manifest.Span(i)
	err := f.write(s, i, offset, size, frame)
	f.slots <- s
	if err != nil {
		return err
	}
	// A hint to start writeback now instead of at the final sync.
	osfile.StartWriteback(f.file, offset, size)
	f.Progress(f.done.Add(size), f.result.Manifest.Size)
	return nil
}

func (f *fetcher) write(s *slot, i int, offset, size int64, frame []byte) error {
	chunk, err := f.result.Manifest.Chunks[i].Decode(s.decoder, frame, s.chunk, size)
	if err != nil {
		return err
	}
	if err := f.step("write chunk"); err != nil {
		return disk(err)
	}
	for len(chunk) > 0 {
		n, err := f.file.WriteAt(chunk[:min(writeStep, len(chunk))], offset)
		if err != nil {
			return disk(err)
		}
		chunk, offset = chunk[n:], offset+int64(n)
	}
	return nil
}

// checkSize is called after a failed read to detect a truncated snapshot, which would otherwise be retried forever. It ignores listing
// errors, since they prove nothing.
func (f *fetcher) checkSize(ctx context.Context) error {
	found, err := f.blobs.Blobs(ctx, f.key)
	if err != nil {
		return nil
	}
	for _, blob := range found {
		if blob.Key == f.key && blob.Size != f.result.Manifest.Stored {
			return corrupt("it has %d bytes, and its manifest says %d", blob.Size, f.result.Manifest.Stored)
		}
	}
	return nil
}
