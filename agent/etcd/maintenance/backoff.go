package maintenance

import "time"

// spacing rate-limits an unscheduled action. The first run is immediate, and later runs back off exponentially.
type spacing struct {
	last  time.Time
	pause time.Duration
}

// left returns the time until the action is allowed again.
func (s *spacing) left(now time.Time) time.Duration {
	if s.last.IsZero() {
		return 0
	}
	return max(0, s.pause-now.Sub(s.last))
}

// done records a run. The backoff resets if the previous run was at least 2*longest ago.
func (s *spacing) done(now time.Time, first, longest time.Duration) {
	if s.last.IsZero() || now.Sub(s.last) >= 2*longest {
		s.pause = 0
	}
	s.last, s.pause = now, min(max(first, 2*s.pause), longest)
}
