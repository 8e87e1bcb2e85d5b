package backup

import (
	"slices"
	"time"
)

// HistoryNeeds names the backups that the history depends on, by ID.
type HistoryNeeds struct {
	Bases    map[string]bool // no earlier snapshot leads to the writes after these
	Unjoined map[string]bool // these have deltas that no segment has yet
}

const (
	// defaultHistory is how long the history is kept, unless the hourly backups go sooner.
	defaultHistory = 7 * 24 * time.Hour
	// unjoinedFor is how long deltas wait to be joined. More rides out a longer fault, during which listings grow.
	unjoinedFor = 6 * time.Hour
)

// Horizon returns the revision after which writes are kept: that of the last backup which is older than the history. It returns 0 if
// there is none. Ages are as careful about wrong clocks as in Plan.
func Horizon(entries []Entry, now time.Time, keep Retention) int64 {
	keep = keep.complete()
	entries = slices.SortedFunc(slices.Values(entries), chronological)
	for i, age := range slices.Backward(agesOf(entries, now, keep.All)) {
		if entries[i].Complete && age > keep.History {
			return entries[i].Revision
		}
	}
	return 0
}
