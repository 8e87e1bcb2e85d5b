package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// keyboard is standard input. main makes it end with the first signal.
var keyboard io.Reader = os.Stdin

// withSignals returns a context that ends with SIGTERM or SIGINT, so that a command can clean up. A second SIGINT kills the process.
func withSignals() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	context.AfterFunc(ctx, func() { signal.Reset(syscall.SIGINT) })
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed pipe is an error of the write: see stdout
	return ctx
}

// unlessInterrupted runs work that takes no context, and returns early if ctx ends. The work then goes on until the process exits, so the
// caller must not use its results.
func unlessInterrupted(ctx context.Context, work func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()

	select {
	case <-done:
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// interruptible is a reader that fails when ctx ends, even while it waits.
type interruptible struct {
	ctx  context.Context
	from io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	var n int
	var err error
	own := make([]byte, len(p))
	if cause := unlessInterrupted(i.ctx, func() { n, err = i.from.Read(own) }); cause != nil {
		return 0, cause
	}
	return copy(p, own[:n]), err
}
