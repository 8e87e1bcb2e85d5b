package assets

import (
	"sync"
	"time"

	"rekindle/internal/sleep"
)

// downAfter is the number of consecutive failures, across all workers, that marks a source as down.
const downAfter = 3

// health is the state of one source, shared by all workers. While a source is down, workers prefer the other sources and only one at a
// time probes it.
type health struct {
	mu        sync.Mutex
	failed    int // in a row
	downUntil time.Time
}

func (h *health) recordSuccess() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed, h.downUntil = 0, time.Time{}
}

// recordFailure records a temporary failure. A stall marks the source as down immediately, so that no other worker waits out a read timeout.
func (h *health) recordFailure(stalled bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failed++
	if stalled {
		h.failed = max(h.failed, downAfter)
	}
	if h.failed >= downAfter {
		h.downUntil = time.Now().Add(sleep.Jitter(sleep.Backoff(h.failed, firstPause, maxPause)))
	}
}

// usable reports whether to use the source now. After the backoff, the first caller probes the source while the others keep skipping it.
func (h *health) usable() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed < downAfter {
		return true
	}
	if time.Now().Before(h.downUntil) {
		return false
	}
	h.downUntil = time.Now().Add(maxPause)
	return true
}
