package maintenance

import "time"

// backoff rate-limits an unscheduled action. The first run is immediate, and later runs back off exponentially.
type backoff struct {
	last  time.Time
	pause time.Duration
}

// remaining returns the time until the action is allowed again.
func (b *backoff) remaining(now time.Time) time.Duration {
	if b.last.IsZero() {
		return 0
	}
	return max(0, b.pause-now.Sub(b.last))
}

// record registers a run. The backoff resets if the previous run was at least 2*longest ago.
func (b *backoff) record(now time.Time, first, longest time.Duration) {
	if b.last.IsZero() || now.Sub(b.last) >= 2*longest {
		b.pause = 0
	}
	b.last, b.pause = now, min(max(first, 2*b.pause), longest)
}
