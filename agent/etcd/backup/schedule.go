package backup

import "time"

// Observation is what a node remembers about the newest backup between calls to Due. The zero value means no previous call.
type Observation struct {
	ID    string
	Since time.Time // estimated time of the backup, by this node's clock

	checked bool
}

// Due reports whether a backup should be taken now, and returns the state to pass to the next call. The current leader calls it, so a
// leader change neither adds nor skips a backup.
//
// The newest backup is the one with the highest revision. If it appeared between two calls, its age is measured by this node's clock
// alone. The first call has to compare two clocks, so it extends the interval by a quarter, up to two minutes. A snapshot without a
// manifest counts as a backup in progress for half an interval, up to ten minutes.
func Due(entries []Entry, generation int, now time.Time, interval time.Duration, was Observation) (bool, Observation) {
	newest := latest(entries, func(e Entry) bool { return e.Snapshot > 0 && e.Generation == generation })
	if newest == nil {
		return true, Observation{checked: true}
	}
	observed := was
	if observed.ID != newest.ID {
		observed = Observation{ID: newest.ID, Since: now, checked: true}
		if !was.checked {
			observed.Since = estimateTaken(*newest, now, interval)
		}
	}
	wait := interval
	if !newest.Complete {
		wait = min(10*time.Minute, interval/2)
	}
	return now.Sub(observed.Since) >= wait, observed
}

// estimateTaken estimates a backup's time on this node's clock from the timestamps of the store and of the node that took it.
func estimateTaken(entry Entry, now time.Time, interval time.Duration) time.Time {
	when := takenAt(entry)
	if entry.Modified.After(when) {
		when = entry.Modified
	}
	when = when.Add(min(2*time.Minute, interval/4))
	if when.After(now) {
		return now
	}
	return now.Add(when.Sub(now)) // keeps now's monotonic reading, so later clock changes have no effect
}
