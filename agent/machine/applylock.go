package machine

import (
	"context"
	"sync"
	"sync/atomic"
)

// ApplyLock is held during every apply. A switch to another publication interrupts a resync that holds the lock, because the resync may be
// waiting for the very component that has failed. The zero value is ready to use.
type ApplyLock struct {
	sync.Mutex
	resync    atomic.Pointer[context.CancelFunc]
	switching atomic.Bool
}

// Interruptible returns the context of a resync, which the next switch cancels. The resync must then check Switching, before Lock.
func (l *ApplyLock) Interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	l.resync.Store(&cancel)
	return ctx, cancel
}

// Switching reports whether the node changes to another publication. No resync may begin then: it could keep the node from going back.
func (l *ApplyLock) Switching() bool { return l.switching.Load() }

func (l *ApplyLock) lockForSwitch() (unlock func()) {
	l.switching.Store(true)
	if interrupt := l.resync.Load(); interrupt != nil {
		(*interrupt)()
	}
	l.Lock()

	return func() {
		l.Unlock()
		l.switching.Store(false)
	}
}
