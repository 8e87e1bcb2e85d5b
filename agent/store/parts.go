package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"rekindle/internal/stall"
)

// Part sizes and limits. S3 allows 10,000 parts per object (https://docs.aws.amazon.com/AmazonS3/latest/userguide/qfacts.html).
const (
	mib          = 1 << 20
	smallBlob    = 64 << 10 // initial buffer size, so that small blobs do not allocate a whole part
	firstPart    = PartSize
	partSizeStep = 12 * mib // added to the part size every partsPerSize parts, which allows objects of 600 GiB
	partsPerSize = 1000     // some S3-compatible stores require equal part sizes, which holds up to 7.8 GiB
	maxParts     = 10_000
	inFlight     = 3 // parts in memory: being read, or being sent

	maxParallelParts = 4 // concurrent part uploads per object when sending from a file
)

// partSize returns the size in bytes of part n, counting from 0.
func partSize(n int) int { return firstPart + n/partsPerSize*partSizeStep }

// part is a piece of an object. Each upload attempt reads it again.
type part struct {
	n        int // from 0
	from     io.ReaderAt
	at, size int64
	digest   string // SHA-256 in hex; empty: not known yet
	data     []byte // the bytes behind from, if they are in memory
	last     bool
	err      error // read error; if set, the data is unusable
}

// source yields an object's parts in order, including an empty last part. Callers pass each part to done when they are finished with it.
type source interface {
	next(ctx context.Context) (part, error)
	done(used part)
}

// parts splits a reader into parts in a separate goroutine, so that a hung reader can be abandoned.
type parts struct {
	size  func(n int) int
	ready chan part
	free  chan []byte
}

// split starts reading r. The goroutine exits at the end of r, or once ctx has ended and any pending Read returns.
func split(ctx context.Context, r io.Reader, watch *stall.Timer) *parts {
	return splitInto(ctx, partSize, r, watch)
}

func splitInto(ctx context.Context, size func(n int) int, r io.Reader, watch *stall.Timer) *parts {
	p := &parts{size: size, ready: make(chan part), free: make(chan []byte, inFlight)}
	for range inFlight {
		p.free <- nil
	}
	go p.read(ctx, Watch(r, watch))
	return p
}

func (p *parts) read(ctx context.Context, r io.Reader) {
	for n := 0; ; n++ {
		var buffer []byte
		select {
		case buffer = <-p.free:
		case <-ctx.Done():
			return
		}
		next := part{n: n}
		next.data, next.err = fill(r, buffer[:0], p.size(n))
		if errors.Is(next.err, io.EOF) {
			next.last, next.err = true, nil
		}
		next.from, next.size = bytes.NewReader(next.data), int64(len(next.data))
		if next.err == nil && n == maxParts && next.size > 0 {
			next.err = fmt.Errorf("larger than %d parts", maxParts)
		}
		select {
		case p.ready <- next:
		case <-ctx.Done():
			return
		}
		if next.last || next.err != nil {
			return
		}
	}
}

// next waits for a part.
func (p *parts) next(ctx context.Context) (part, error) {
	select {
	case next := <-p.ready:
		if next.err != nil {
			return part{}, fmt.Errorf("read: %w", next.err)
		}
		return next, nil
	case <-ctx.Done():
		return part{}, context.Cause(ctx)
	}
}

// done releases a part's buffer for reuse.
func (p *parts) done(used part) { p.free <- used.data }

// fill reads size bytes, reusing buffer if it is large enough. At io.EOF it also returns the bytes read so far.
func fill(r io.Reader, buffer []byte, size int) ([]byte, error) {
	for len(buffer) < size {
		if len(buffer) == cap(buffer) {
			larger := size
			if cap(buffer) == 0 {
				larger = smallBlob
			}
			buffer = append(make([]byte, 0, larger), buffer...)
		}
		n, err := r.Read(buffer[len(buffer):min(cap(buffer), size)])
		buffer = buffer[:len(buffer)+n]
		if err != nil {
			return buffer, err
		}
	}
	return buffer, nil
}
