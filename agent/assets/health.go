package assets

import (
	"sync"
	"time"

	"rekindle/agent/sleep"
)

const (
	firstPause = 50 * time.Millisecond
	lastPause  = 10 * time.Second
)

// downAfter is the number of consecutive failures, across all workers, that marks a source as down.
const downAfter = 3

// health is the state of one source, shared by all workers. While a source is down, workers prefer the other sources and only one at a
// time probes it.
type health struct {
	mu     sync.Mutex
	failed int // in a row
	down   time.Time
}

func (h *health) succeeded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed, h.down = 0, time.Time{}
}

// failure records a temporary failure. A stall marks the source as down immediately, so that no other worker waits out a read timeout.
func (h *health) failure(stalled bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed++
	if stalled {
		h.failed = max(h.failed, downAfter)
	}
	if h.failed >= downAfter {
		h.down = time.Now().Add(sleep.Jitter(sleep.Backoff(h.failed, firstPause, lastPause)))
	}
}

// usable reports whether to use the source now. After the backoff, the first caller probes the source while the others keep skipping it.
func (h *health) usable() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed < downAfter {
		return true
	}
	if time.Now().Before(h.down) {
		return false
	}
	h.down = time.Now().Add(lastPause)
	return true
}
