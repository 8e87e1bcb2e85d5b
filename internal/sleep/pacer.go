package sleep

import "time"

// Pacer is the state of a backoff, for a loop that has other work between its attempts. The zero Pacer is due.
type Pacer struct {
	Next  time.Time // no attempt is due earlier; a caller may set it for a pause that does not count
	Count int       // of the pauses in a row
}

// Due reports whether the pause is over.
func (p *Pacer) Due(now time.Time) bool { return !now.Before(p.Next) }

// Pause begins the next pause of a Backoff, and returns its length.
func (p *Pacer) Pause(now time.Time, first, last time.Duration) time.Duration {
	pause := Backoff(p.Count, first, last)
	p.Next = now.Add(pause)
	p.Count++
	return pause
}

// Record begins a pause after a failed attempt, and starts over after a successful one. It reports whether err is nil.
func (p *Pacer) Record(err error, first, last time.Duration) bool {
	if err != nil {
		p.Pause(time.Now(), first, last)
		return false
	}
	*p = Pacer{}
	return true
}

// Throttle is Pause for an action that is limited even if it succeeds. It starts over if the action has been due for longer than last.
func (p *Pacer) Throttle(now time.Time, first, last time.Duration) {
	if now.Sub(p.Next) > last {
		p.Count = 0
	}
	p.Pause(now, first, last)
}
