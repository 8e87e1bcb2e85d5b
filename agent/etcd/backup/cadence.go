package backup

import (
	"cmp"
	"time"

	"rekindle/agent/config"
)

// Cadence is the range of the time between two full backups. Within it, a backup is taken once it would shorten a restore enough.
type Cadence struct {
	Shortest, Longest time.Duration
	deltas            time.Duration
}

// longestInterval bounds how long compactions, users and alarms are in no backup: deltas lack them.
const longestInterval = time.Hour

// What a restore takes on two cores, as `make bench-deltas` and `make bench-restore` measure it.
const (
	perDelta = time.Millisecond
	perWrite = 15 * time.Microsecond
	perMiB   = 3 * time.Millisecond
	// negligible is the time for which no backup is worth taking.
	negligible = 2 * time.Second
)

// CadenceOf returns the cadence of a configuration. An interval that is set holds whatever is written.
func CadenceOf(c config.EtcdBackup) Cadence {
	cadence := Cadence{Shortest: cmp.Or(c.Interval, config.ShortestBackupInterval), Longest: cmp.Or(c.Interval, longestInterval), deltas: c.Deltas}
	if c.NoDeltas {
		cadence.Longest = cadence.Shortest
	}
	return cadence
}

// Interval returns the age at which a backup's deltas take half as long to restore as its snapshot. size is in bytes. The estimate
// assumes that writes go on at the same rate.
func (c Cadence) Interval(size, writes int64, age time.Duration) time.Duration {
	if c.Shortest == c.Longest || writes <= 0 || age <= 0 {
		return c.Longest
	}

	replay := time.Duration(min(writes, int64(age/max(c.deltas, time.Second))))*perDelta + time.Duration(writes)*perWrite
	allowed := max(negligible, time.Duration(size>>20)*perMiB/2)
	seconds := min(age.Seconds()*allowed.Seconds()/replay.Seconds(), c.Longest.Seconds())
	return max(c.Shortest, time.Duration(seconds)*time.Second)
}
