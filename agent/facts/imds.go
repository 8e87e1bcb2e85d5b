package facts

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/aws"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	requiredWait = 10 * time.Second // for a required key to appear
	parallelKeys = 6                // IMDS limits each network interface to 1024 packets a second
)

// IMDS reads one value under /latest/. Get waits for the service to come up and returns aws.ErrNotFound for a missing key.
// *aws.IMDS implements it.
type IMDS interface {
	Get(ctx context.Context, key string) ([]byte, error)
}

// Metadata reads the instance metadata service, each value at most once. Make a new one to see what changed.
// It is safe for concurrent use.
type Metadata struct {
	imds  IMDS
	mu    sync.Mutex
	cache map[string]*cacheEntry
}

// cacheEntry caches one key. The first caller fetches it.
type cacheEntry struct {
	lock chan struct{} // holds a token while unlocked; a channel, so that a context can cancel the wait
	done bool
	data string
	err  error // aws.ErrNotFound or nil once done
}

// NewMetadata returns a Metadata that reads from imds. It makes no request.
func NewMetadata(imds IMDS) *Metadata {
	return &Metadata{imds: imds, cache: map[string]*cacheEntry{}}
}

// UserData returns the instance's raw user-data, or nil if there is none.
func (m *Metadata) UserData(ctx context.Context) ([]byte, error) {
	data, err := m.optional(ctx, "user-data")
	if data == "" || err != nil {
		return nil, err
	}
	return []byte(data), nil
}

// get reads key once. Errors other than a missing key are not cached: the next caller tries again.
func (m *Metadata) get(ctx context.Context, key string) (string, error) {
	m.mu.Lock()
	v := m.cache[key]
	if v == nil {
		v = &cacheEntry{lock: make(chan struct{}, 1)}
		v.lock <- struct{}{}
		m.cache[key] = v
	}
	m.mu.Unlock()

	select {
	case <-v.lock:
		defer func() { v.lock <- struct{}{} }()
	case <-ctx.Done():
		return "", fmt.Errorf("imds: %s: %w", key, context.Cause(ctx))
	}
	if v.done {
		return v.data, v.err
	}
	data, err := m.imds.Get(ctx, key)
	if err != nil && !errors.Is(err, aws.ErrNotFound) {
		return "", err
	}
	v.done, v.data, v.err = true, string(data), err
	return v.data, v.err
}

func (m *Metadata) invalidate(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.cache, key)
}

// optional returns "" for a missing key. The miss is cached.
func (m *Metadata) optional(ctx context.Context, key string) (string, error) {
	data, err := m.get(ctx, key)
	if errors.Is(err, aws.ErrNotFound) {
		return "", nil
	}
	return data, err
}

// required waits briefly for a key that every instance has, because IMDS may be incomplete early in a boot.
func (m *Metadata) required(ctx context.Context, key string) (string, error) {
	data, err := m.get(ctx, key)
	if !errors.Is(err, aws.ErrNotFound) {
		return data, err
	}
	ctx, cancel := context.WithTimeout(ctx, requiredWait)
	defer cancel()
	defer progress.Waiting(ctx, "imds: "+key, "a key that every instance has")()
	for n := 0; errors.Is(err, aws.ErrNotFound); n++ {
		if sleep.About(ctx, sleep.Backoff(n, 100*time.Millisecond, time.Second)) != nil {
			return "", reasons.Fail(reasons.IMDSUnreachable, "stop and start the instance if IMDS does not recover",
				fmt.Errorf("imds: %s: %w", key, err))
		}
		m.invalidate(key)
		data, err = m.get(ctx, key)
	}
	return data, err
}

// Instance returns the instance's identity, placement and network.
func (m *Metadata) Instance(ctx context.Context) (Instance, error) {
	// Read this key first, so that only one request waits while IMDS is unavailable.
	document, err := m.required(ctx, "dynamic/instance-identity/document")
	if err != nil {
		return Instance{}, err
	}
	instance, err := parseDocument(document)
	if err != nil {
		return Instance{}, err
	}
	mac, err := m.required(ctx, "meta-data/mac")
	if err != nil {
		return Instance{}, err
	}
	instance.MAC = strings.TrimSpace(mac)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelKeys)
	r := instanceBuilder{Instance: instance}
	for _, k := range r.keys() {
		group.Go(func() error {
			read := m.optional
			if k.required {
				read = m.required
			}
			text, err := read(ctx, k.name)
			if err != nil || text == "" {
				return err
			}
			if err := k.parse(strings.TrimSpace(text)); err != nil {
				return fmt.Errorf("imds: %s: %w", k.name, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return Instance{}, err
	}
	return r.instance(), nil
}

// TargetLifecycleState returns the instance's target Auto Scaling state, or "". It bypasses the cache.
func (m *Metadata) TargetLifecycleState(ctx context.Context) (string, error) {
	const key = "meta-data/autoscaling/target-lifecycle-state"
	m.invalidate(key)
	state, err := m.optional(ctx, key)
	return strings.TrimSpace(state), err
}
