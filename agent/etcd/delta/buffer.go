package delta

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// buffer holds watch events that are not stored yet. One goroutine calls add and another calls cut.
type buffer struct {
	limit int           // bytes
	early chan struct{} // signalled when a delta should be flushed before the interval ends
	moved chan struct{} // signalled when events were added
	freed chan struct{} // signalled when events were stored

	mu       sync.Mutex
	changes  []*mvccpb.Event
	last     int64 // revision of the last change that was added
	waiting  int   // bytes in changes
	inFlight int   // bytes that were cut and are not stored yet
}

func newBuffer(from int64, limit int) *buffer {
	signal := func() chan struct{} { return make(chan struct{}, 1) }
	return &buffer{limit: limit, last: from, early: signal(), moved: signal(), freed: signal()}
}

// add appends one watch response, which always holds whole revisions. It returns ErrGap unless they follow the last one without a gap.
func (b *buffer) add(events []*clientv3.Event) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := b.last
	for i, e := range events {
		if rev := e.Kv.ModRevision; rev != at+1 && (i == 0 || rev != at) {
			return fmt.Errorf("revision %d came after %d: %w", rev, at, ErrGap)
		}
		at = e.Kv.ModRevision
	}
	for _, e := range events {
		change := &mvccpb.Event{Type: e.Type, Kv: e.Kv}
		b.changes = append(b.changes, change)
		b.waiting += size(change)
	}
	b.last = at
	send(b.moved)
	if b.waiting >= b.limit/2 {
		send(b.early)
	}
	return nil
}

// cut removes and returns whole revisions, up to half the limit but at least one. If events remain, it requests another flush right away.
// The previous cut must have been stored.
func (b *buffer) cut() (changes []*mvccpb.Event, last int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	end, bytes := 0, 0
	for i := range b.changes {
		bytes += size(b.changes[i])
		if bytes > min(b.limit, MaxSize)/2 && end > 0 {
			break
		}
		if i+1 == len(b.changes) || b.changes[i+1].Kv.ModRevision != b.changes[i].Kv.ModRevision {
			end, b.inFlight, last = i+1, bytes, b.changes[i].Kv.ModRevision
		}
	}
	changes = b.changes[:end:end]
	b.changes = slices.Clone(b.changes[end:]) // so that the cut events can be garbage collected
	b.waiting -= b.inFlight
	if len(b.changes) > 0 {
		send(b.early)
	}
	return changes, last
}

// stored releases the space of the last cut.
func (b *buffer) stored() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inFlight = 0
	send(b.freed)
}

// end returns the last revision seen.
func (b *buffer) end() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// held returns the number of bytes in memory.
func (b *buffer) held() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting + b.inFlight
}

// await waits up to atMost for rev to arrive.
func (b *buffer) await(ctx context.Context, rev int64, atMost time.Duration) {
	over := time.NewTimer(atMost)
	defer over.Stop()
	for b.end() < rev {
		select {
		case <-b.moved:
		case <-over.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// waitForSpace waits until half of the buffer is free, because restarting a watch costs etcd more than continuing one.
func (b *buffer) waitForSpace(ctx context.Context) error {
	for b.held() > b.limit/2 {
		select {
		case <-b.freed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func send(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
