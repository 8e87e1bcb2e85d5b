package backup

import (
	"cmp"
	"math"
	"slices"
	"time"

	"rekindle/agent/config"
)

// Retention is the policy for how long backups are kept. Operators set the durations in etcd.backup.keep, whose defaults are in
// agent/config/defaults.go. Zero fields get their defaults.
type Retention struct {
	All     time.Duration // every backup
	Hourly  time.Duration // the last one of every hour, by UTC, and every one with a Reason
	Daily   time.Duration // the last one of every day
	History time.Duration // every write
	Least   int           // minimum number kept in the current generation, regardless of age; 3
	AtMost  int           // maximum removed per run, so that a mistake is noticed before all are gone; 20
}

func (k Retention) complete() Retention {
	keep := config.Default().Etcd.Backup.Keep
	hourly, daily := cmp.Or(k.Hourly, keep.Hourly), cmp.Or(k.Daily, keep.Daily)
	history := cmp.Or(k.History, min(defaultHistory, hourly, daily))
	return Retention{
		All: cmp.Or(k.All, keep.All), Hourly: hourly, Daily: max(daily, history), History: history,
		Least: cmp.Or(k.Least, 3), AtMost: cmp.Or(k.AtMost, 20),
	}
}

// RetentionState is the input that Plan needs besides the listing.
type RetentionState struct {
	Generation int    // the current generation
	LastGood   string // ID of the last backup that was restored or verified successfully; may be empty
	History    HistoryNeeds
}

// Removal is a backup, or just its deltas, that can be removed.
type Removal struct {
	Entry      Entry
	DeltasOnly bool // the snapshot stays
}

const (
	incompleteFor = 24 * time.Hour // how long a backup without a manifest may still be in progress
	maxGap        = 48 * time.Hour // the most that a gap between two backups adds to an age
	maxSkew       = time.Hour      // between a node's clock and the store's, the upload included
)

// Plan returns the backups that can be removed, oldest first. By default it keeps all backups for an hour, one per hour for 7 days, and
// one per day for 90 days. Deltas are removed with their backup, or once a later backup that covers them is an hour old. Until then they
// are the fallback in case that later backup is bad.
//
// Plan always keeps each generation's backup with the highest revision and the one that reaches furthest, the last good backup, and the
// last three of the current generation.
//
// Clocks can be wrong, so a backup's age is the smallest that the node's clock, the store's clock and the later backups indicate. A gap
// between backups counts as at most two days, and the time since the last backup as at most an hour.
func Plan(entries []Entry, now time.Time, keep Retention, state RetentionState) []Removal {
	keep = keep.complete()
	entries = slices.SortedFunc(slices.Values(entries), chronological)
	ages := agesOf(entries, now, keep.All)
	kept, last := protected(entries, keep, state), lastPerSlot(entries)
	var removals []Removal
	gone := map[string]bool{}
	unjoined := func(i int) bool { return state.History.Unjoined[entries[i].ID] && ages[i] <= unjoinedFor }
	for i, entry := range entries {
		needed := kept[entry.ID] || state.History.Bases[entry.ID] || unjoined(i)
		if !needed && len(removals) < keep.AtMost && keep.expired(entry, ages[i], last) {
			removals = append(removals, Removal{Entry: entry})
			gone[entry.ID] = true
		}
	}
	for i, entry := range entries {
		needed := entry.ID == state.LastGood || unjoined(i)
		if gone[entry.ID] || needed || !entry.Complete || len(entry.Deltas) == 0 {
			continue
		}
		for j, later := range entries[i+1:] { // find a backup that covers all the deltas
			if later.Complete && later.Generation == entry.Generation && later.Revision >= entry.Reaches() && ages[i+1+j] > keep.All {
				removals = append(removals, Removal{Entry: entry, DeltasOnly: true})
				break
			}
		}
	}
	return removals
}

// expired reports whether a backup of this age can be removed. last maps each hour and day to its last backup.
func (k Retention) expired(entry Entry, age time.Duration, last map[slot]string) bool {
	switch {
	case !entry.Complete:
		return age > incompleteFor
	case age <= k.All, entry.Reason != "" && age <= k.Hourly:
		return false
	case age > k.Daily:
		return true
	case age > k.Hourly:
		return last[slotOf(entry, 24*time.Hour)] != entry.ID
	}
	return last[slotOf(entry, time.Hour)] != entry.ID
}

// slot is an hour or a day of one generation.
type slot struct {
	generation int
	begin      int64
	span       time.Duration
}

func slotOf(entry Entry, span time.Duration) slot {
	return slot{entry.Generation, takenAt(entry).Truncate(span).Unix(), span}
}

// lastPerSlot returns the ID of the last complete backup of each hour and day.
func lastPerSlot(entries []Entry) map[slot]string {
	last := map[slot]string{}
	for _, entry := range entries {
		if entry.Complete {
			last[slotOf(entry, time.Hour)] = entry.ID
			last[slotOf(entry, 24*time.Hour)] = entry.ID
		}
	}
	return last
}

// protected returns the backups that are kept regardless of age.
func protected(entries []Entry, keep Retention, state RetentionState) map[string]bool {
	kept := map[string]bool{state.LastGood: true}
	furthest := map[int]bool{}
	for _, entry := range Candidates(entries, math.MaxInt) {
		if !furthest[entry.Generation] {
			furthest[entry.Generation], kept[entry.ID] = true, true
		}
	}
	last := map[int]int{} // number kept per generation
	for _, entry := range slices.Backward(entries) {
		least := 1
		if entry.Generation == state.Generation {
			least = keep.Least
		}
		if entry.Complete && last[entry.Generation] < least {
			last[entry.Generation]++
			kept[entry.ID] = true
		}
	}
	return kept
}

// agesOf returns a lower bound on each backup's age.
func agesOf(entries []Entry, now time.Time, most time.Duration) []time.Duration {
	ages := make([]time.Duration, len(entries))
	var since time.Duration // age according to the later backups
	next, limit := now, most
	for i, entry := range slices.Backward(entries) {
		when := takenAt(entry)
		since += min(max(0, next.Sub(when)), limit)
		ages[i] = min(since, max(0, now.Sub(when)))
		if !entry.Modified.IsZero() {
			ages[i] = min(ages[i], max(0, now.Sub(entry.Modified)))
		}
		next, limit = when, maxGap
	}
	return ages
}

// takenAt returns when a backup was taken by its node's clock, or by the store's if the node's was more than maxSkew ahead.
func takenAt(entry Entry) time.Time {
	if !entry.Modified.IsZero() && entry.Taken.After(entry.Modified.Add(maxSkew)) {
		return entry.Modified
	}
	return entry.Taken
}
