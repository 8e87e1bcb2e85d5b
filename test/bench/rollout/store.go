package main

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// manifestKey holds the newest assets.Publication.
const manifestKey = "manifest.json"

// meter is the store as the nodes of one role reach it. It delays and counts their requests.
type meter struct {
	records store.Records
	latency time.Duration

	requests, writes atomic.Int64
	recordWrites     atomic.Int64
	recordSize       atomic.Int64 // in bytes, at the last write
}

func (m *meter) reset() {
	m.requests.Store(0)
	m.writes.Store(0)
	m.recordWrites.Store(0)
}

func (m *meter) request(ctx context.Context) {
	m.requests.Add(1)
	pass(ctx, m.latency) // the store reports the end of ctx
}

func (m *meter) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	m.request(ctx)
	return m.records.Get(ctx, key)
}

func (m *meter) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	m.request(ctx)
	m.writes.Add(1)
	if key == storekey.Rollout {
		m.recordWrites.Add(1)
		m.recordSize.Store(int64(len(data)))
	}
	return m.records.Put(ctx, key, data, was)
}

func (m *meter) List(ctx context.Context, prefix string, limit int) ([]string, error) {
	m.request(ctx)
	return m.records.List(ctx, prefix, limit)
}

func (m *meter) Delete(ctx context.Context, key string) error {
	m.request(ctx)
	return m.records.Delete(ctx, key)
}

// newest reads the manifest. It returns the zero value if that fails.
func (m *meter) newest(ctx context.Context) (p assets.Publication) {
	data, _, err := m.Get(ctx, manifestKey)
	if err != nil || json.Unmarshal(data, &p) != nil {
		return assets.Publication{}
	}
	return p
}

func write(ctx context.Context, records store.Records, key string, value any) error {
	return store.Change(ctx, records, key, func([]byte) ([]byte, error) { return json.Marshal(value) })
}
