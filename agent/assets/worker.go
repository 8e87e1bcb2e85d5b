package assets

import (
	"context"
	"errors"
	"hash"
	"io"

	"rekindle/agent/store"
	"rekindle/internal/stall"
)

// bufferSize is the size of a worker's read buffer, in bytes.
const bufferSize = 256 << 10

// errStalled cancels a request that has stopped delivering data.
var errStalled = errors.New("stalled")

// worker downloads adjacent chunks into a part.
type worker struct {
	store  *Store
	part   *part
	digest digest
	hash   hash.Hash
	buf    []byte
}

func newWorker(s *Store, p *part) *worker {
	digest := chosenDigest()
	return &worker{store: s, part: p, digest: digest, hash: digest.new(), buf: make([]byte, min(bufferSize, p.object.Size))}
}

// do ensures that chunks [from, to) are on disk and valid. Each run of missing chunks is fetched in one request.
func (w *worker) do(ctx context.Context, from, to int) error {
	for i := from; i <= to; i++ {
		found := i < to && w.part.hasChunk(i, w.digest, w.hash, w.buf)
		if !found && i < to {
			continue
		}
		if err := w.transfer(ctx, from, i); err != nil {
			return err
		}
		from = i + 1
	}
	return nil
}

// transfer fetches the chunks [from, to), from whichever source has them, with as many requests as it takes.
func (w *worker) transfer(ctx context.Context, from, to int) error {
	sources := newFailover(w.store, w.part.object)
	for from < to {
		i, err := sources.next(ctx, from)
		if err != nil {
			return err
		}
		end := to
		if sources.corrupted() {
			end = from + 1 // only the bad chunk goes to another source; the rest returns to the preferred one
		}
		n, err := w.stream(ctx, w.store.sources[i], from, end)
		from += n
		if n > 0 {
			sources.progressed()
		}
		if err == nil {
			w.store.health[i].recordSuccess()
			continue
		}
		if ctx.Err() != nil {
			return sources.abortedError(context.Cause(ctx))
		}
		if fatal := sources.failed(i, err); fatal != nil {
			return fatal
		}
		w.part.span.Attempt()
	}
	return nil
}

// stream reads chunks [from, to) from one source, hashing and writing them as they arrive. It returns the number of chunks verified.
func (w *worker) stream(ctx context.Context, src Source, from, to int) (n int, err error) {
	ctx, timer := stall.Start(ctx, w.store.options.ReadTimeout, errStalled)
	defer timer.Stop()

	offset, _ := w.part.spanOf(from)
	lastOffset, lastLength := w.part.spanOf(to - 1)
	r := store.Range{Offset: offset, Length: lastOffset + lastLength - offset, Version: store.Version(w.part.object.ETag)}
	body, err := src.Read(ctx, w.store.locate(w.part.object), r)
	if err != nil {
		return 0, cause(ctx, err)
	}
	defer body.Close()
	for i := from; i < to; i++ {
		if err := w.chunk(ctx, body, i, timer.Reset); err != nil {
			return n, cause(ctx, err)
		}
		w.part.flush(i)
		n++
	}
	return n, nil
}

// chunk reads one chunk. The bytes are written to disk before they are verified.
func (w *worker) chunk(ctx context.Context, body io.Reader, i int, onData func()) error {
	p := w.part
	offset, left := p.spanOf(i)
	w.hash.Reset()
	for left > 0 {
		n, err := body.Read(w.buf[:min(int64(len(w.buf)), left)])
		if n > 0 {
			onData()
			p.span.AddBytes(int64(n))
			w.hash.Write(w.buf[:n])
			if _, err := p.file.WriteAt(w.buf[:n], offset); err != nil {
				return &diskFailure{diskError(p.cache, p.object, err)}
			}
			pace(ctx, p.file, offset, n)
			offset, left = offset+int64(n), left-int64(n)
		}
		if err != nil && left > 0 {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return err
		}
	}
	if p.object.SHA256 == "" {
		return nil // unverified prefix: only the size can be checked
	}
	return w.digest.verify(w.hash, p.object, i)
}
