// Package rollouttest has a store and an API server in memory, on which the simulation and the benchmark run roll-outs.
package rollouttest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"rekindle/agent/store"
)

// Records implements store.Records. The zero value is empty. A request fails if its context has ended.
type Records struct {
	mu     sync.Mutex
	all    map[string]record
	writes int
}

type record struct {
	data    []byte
	version store.Version
}

// Writes returns how often the records have changed.
func (r *Records) Writes() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writes
}

// Get implements store.Records.
func (r *Records) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, exists := r.all[key]
	if !exists || ctx.Err() != nil {
		return nil, "", cmp.Or(ctx.Err(), store.ErrAbsent)
	}
	return found.data, found.version, nil
}

// Put implements store.Records.
func (r *Records) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all[key].version != was || ctx.Err() != nil {
		return "", cmp.Or(ctx.Err(), store.ErrConflict)
	}

	if r.all == nil {
		r.all = map[string]record{}
	}
	r.writes++
	r.all[key] = record{data: slices.Clone(data), version: store.Version(strconv.Itoa(r.writes))}
	return r.all[key].version, nil
}

// List implements store.Records.
func (r *Records) List(ctx context.Context, prefix string, limit int) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(r.all)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	if limit > 0 {
		keys = keys[:min(len(keys), limit)]
	}
	return keys, ctx.Err()
}

// Delete implements store.Records.
func (r *Records) Delete(ctx context.Context, key string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() == nil {
		r.writes++
		delete(r.all, key)
	}
	return ctx.Err()
}
