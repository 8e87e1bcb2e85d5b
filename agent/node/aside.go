package node

import (
	"context"
	"sync"
)

// IsAside reports whether this master has stepped aside: see package aside.
func (b *Base) IsAside() bool {
	aside, _, _ := b.Aside.Get()
	return aside
}

// WhileInService runs do until ctx ends. It cancels do when this master steps aside, and calls it again when the master returns.
func (b *Base) WhileInService(ctx context.Context, do func(context.Context)) {
	for b.awaitAside(ctx, false) {
		serving, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { do(serving) })

		b.awaitAside(ctx, true)
		stop()
		running.Wait()
	}
}

// awaitAside returns false if ctx ends first.
func (b *Base) awaitAside(ctx context.Context, want bool) bool {
	for ctx.Err() == nil {
		aside, changed, _ := b.Aside.Get()
		if aside == want {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return false
}
