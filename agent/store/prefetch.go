package store

import (
	"context"
	"errors"
	"sync"
	"time"
)

// prefetchTTL is how long a prefetched record may be used. A longer TTL saves more requests on slow boots but returns staler data.
const prefetchTTL = 2 * time.Second

// Prefetcher is a store that reads records before they are needed. Prefetch reads them in parallel, so a boot waits for one round trip
// instead of one per record. Get uses each result once, and queries the store again if the result is too old or an error.
type Prefetcher struct {
	Store

	mu      sync.Mutex
	pending map[string]*prefetchedRecord
}

// prefetchedRecord is a read that Prefetch started.
type prefetchedRecord struct {
	done    chan struct{} // closed once the other fields are set
	at      time.Time
	data    []byte
	version Version
	err     error
}

// Prefetch reads records in the background, until ctx ends.
func (p *Prefetcher) Prefetch(ctx context.Context, keys ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending == nil {
		p.pending = map[string]*prefetchedRecord{}
	}
	for _, key := range keys {
		record := &prefetchedRecord{done: make(chan struct{})}
		p.pending[key] = record
		go func(records Records) {
			defer close(record.done)
			record.data, record.version, record.err = records.Get(ctx, key)
			record.at = time.Now()
		}(p.Store)
	}
}

// Get implements Records.
func (p *Prefetcher) Get(ctx context.Context, key string) ([]byte, Version, error) {
	if record := p.take(key); record != nil {
		select {
		case <-record.done:
		case <-ctx.Done():
			return nil, "", context.Cause(ctx)
		}
		if time.Since(record.at) < prefetchTTL && (record.err == nil || errors.Is(record.err, ErrAbsent)) {
			return record.data, record.version, record.err
		}
	}
	return p.Store.Get(ctx, key)
}

// Put implements Records.
func (p *Prefetcher) Put(ctx context.Context, key string, data []byte, was Version) (Version, error) {
	p.take(key)
	return p.Store.Put(ctx, key, data, was)
}

// Delete implements Records.
func (p *Prefetcher) Delete(ctx context.Context, key string) error {
	p.take(key)
	return p.Store.Delete(ctx, key)
}

// take removes and returns the prefetched record for key, if any.
func (p *Prefetcher) take(key string) *prefetchedRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	record := p.pending[key]
	delete(p.pending, key)
	return record
}
