package store

import (
	"context"
	"errors"
	"fmt"
	"io"

	"rekindle/internal/stall"
)

// errStalled cancels a transfer that makes no progress.
var errStalled = errors.New("the transfer stalled")

// withCause adds ctx's cancellation cause to err, unless err already wraps it.
func withCause(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w (%w)", cause, err)
}

// Watch returns a reader that resets the watchdog whenever r delivers data.
func Watch(r io.Reader, watch *stall.Timer) io.Reader { return &watchedReader{r, watch} }

type watchedReader struct {
	io.Reader
	watch *stall.Timer
}

// Read implements io.Reader.
func (w *watchedReader) Read(p []byte) (int, error) {
	const maxEmptyReads = 100
	for range maxEmptyReads {
		n, err := w.Reader.Read(p)
		if n > 0 {
			w.watch.Reset()
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
	return 0, io.ErrNoProgress
}

// responseBody is a body that must deliver exactly left bytes. Each Read is subject to the stall timeout.
type responseBody struct {
	io.ReadCloser
	ctx       context.Context // of the request
	watch     *stall.Timer
	left      int64  // bytes still to come
	errPrefix string // optional prefix for errors

	version    Version // of the object
	encryption encryption
}

// Read implements io.Reader. Only time spent inside Read counts as a stall, so the caller may pause between reads.
func (b *responseBody) Read(p []byte) (int, error) {
	b.watch.Reset()
	n, err := b.ReadCloser.Read(p)
	b.watch.Pause()
	b.left -= int64(n)
	switch {
	case b.left < 0:
		err = fmt.Errorf("%d bytes more than requested", -b.left)
	case errors.Is(err, io.EOF) && b.left > 0:
		err = fmt.Errorf("%w: %d bytes are missing", io.ErrUnexpectedEOF, b.left)
	case errors.Is(err, io.EOF):
		return n, io.EOF
	}
	if err != nil {
		return n, fmt.Errorf("%s%w", b.errPrefix, withCause(b.ctx, err))
	}
	return n, nil
}

// Close ends the request.
func (b *responseBody) Close() error {
	b.watch.Stop()
	return b.ReadCloser.Close()
}
