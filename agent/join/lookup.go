package join

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// batchDelay is how long a batch waits to fill, and batchSize is its maximum size. EC2 allows an account only a few
	// DescribeInstances calls per second, regardless of their size.
	batchDelay = 30 * time.Millisecond
	batchSize  = 100
	// lookupTimeout bounds one batch, including the wait for the previous one.
	lookupTimeout = 20 * time.Second
)

// instanceBatcher queries instances in batches, one batch at a time.
type instanceBatcher struct {
	describe func(ctx context.Context, ids []string) (map[string]Instance, error)
	inFlight chan struct{} // held while a query is in flight

	mu   sync.Mutex
	next *batch // the batch that accepts new IDs, if any
	wg   sync.WaitGroup
}

type batch struct {
	ctx     context.Context
	cancel  context.CancelFunc // called when the last waiter leaves
	ids     map[string]struct{}
	waiting int
	full    chan struct{}

	done  chan struct{} // closed once found and err are set
	found map[string]Instance
	err   error
}

func newInstanceBatcher(describe func(ctx context.Context, ids []string) (map[string]Instance, error)) *instanceBatcher {
	return &instanceBatcher{describe: describe, inFlight: make(chan struct{}, 1)}
}

// find returns an instance and whether EC2 knows it. It stops waiting when ctx is done.
func (q *instanceBatcher) find(ctx context.Context, id string) (Instance, bool, error) {
	b := q.enqueue(ctx, id)
	defer q.leave(b)
	select {
	case <-ctx.Done():
		return Instance{}, false, context.Cause(ctx)
	case <-b.done:
		i, ok := b.found[id]
		return i, ok, b.err
	}
}

// enqueue adds id to the next batch.
func (q *instanceBatcher) enqueue(ctx context.Context, id string) *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	b := q.next
	if b == nil {
		b = &batch{ids: map[string]struct{}{}, full: make(chan struct{}), done: make(chan struct{})}
		// The batch is shared, so it must outlive the caller that started it.
		b.ctx, b.cancel = context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
		q.next = b
		q.wg.Go(func() { q.run(b) })
	}
	b.ids[id] = struct{}{}
	b.waiting++
	if len(b.ids) == batchSize {
		close(b.full)
		q.next = nil
	}
	return b
}

func (q *instanceBatcher) leave(b *batch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b.waiting--; b.waiting == 0 {
		b.cancel()
		if q.next == b {
			q.next = nil
		}
	}
}

func (q *instanceBatcher) run(b *batch) {
	defer close(b.done)
	select {
	case <-b.full:
	case <-b.ctx.Done():
	case <-time.After(batchDelay):
	}
	select {
	case q.inFlight <- struct{}{}:
		defer func() { <-q.inFlight }()
	case <-b.ctx.Done():
	}
	ids := q.closeBatch(b)
	if b.err = b.ctx.Err(); b.err == nil {
		b.found, b.err = q.describe(b.ctx, ids)
	}
	if errors.Is(b.err, context.DeadlineExceeded) {
		b.err = errors.New("ec2: no answer within " + lookupTimeout.String())
	}
}

// closeBatch closes the batch to new callers and returns its IDs.
func (q *instanceBatcher) closeBatch(b *batch) []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == b {
		q.next = nil
	}
	return slices.Collect(maps.Keys(b.ids))
}
