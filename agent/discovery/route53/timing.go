package route53

import (
	"math/rand/v2"
	"time"

	"rekindle/internal/sleep"
)

// Route 53 allows five requests per second for the whole account. One Reconciler uses far fewer.
const (
	requestBurst    = 2
	requestInterval = 3 * time.Second
)

const (
	requestTimeout = 10 * time.Second // bounds one request

	// A view is applied once it has been stable for settleTime, or after maxSettleTime if it keeps changing. Longer times combine more
	// changes into one write, but keep dead masters in the zone for longer.
	settleTime    = 2 * time.Second
	maxSettleTime = 15 * time.Second
	// rankStep is the extra delay per rank, so that lower ranks fix a record first. A longer step delays the takeover from a master that
	// cannot write. With a shorter one, more masters write at once and conflict.
	rankStep      = 15 * time.Second
	maxWriteDelay = 24 * time.Hour // for a master whose writes are reverted
	// resyncInterval is the time between reads when nothing changes. A shorter one repairs manual edits sooner, but costs one request per
	// master each time.
	resyncInterval   = 5 * time.Minute
	verifyAfter      = 5 * time.Second // from a write to the read that confirms it
	removedRetention = time.Hour       // how long a partitioned master does not add back addresses that others removed

	firstBackoff    = 5 * time.Second // after a failure; it doubles
	conflictBackoff = time.Second     // after losing a write race; it doubles
	maxBackoff      = 5 * time.Minute
)

// spread adds up to 25% jitter, so that masters that started together do not stay in lockstep.
func spread(d time.Duration) time.Duration { return d + rand.N(d/4) }

// rankJitter returns a random delay that keeps waiting masters from acting at the same time. Rank 0 gets no delay.
func rankJitter(rank int) time.Duration {
	if rank == 0 {
		return 0
	}
	return rand.N(rankStep / 3)
}

// writeDelay returns how long a record must be wrong before a master of this rank writes it. reverts counts how often others reverted its
// writes while its view was unchanged; the delay grows with it, so that two masters that disagree do not fight forever. Rank 0 prevails,
// because its delay is capped at the interval between reads.
func writeDelay(rank, reverts int) time.Duration {
	d, limit := rankStep*time.Duration(rank), maxWriteDelay
	if rank == 0 {
		limit = resyncInterval
	}
	if reverts > 0 {
		return sleep.Backoff(reverts-1, rankStep*time.Duration(max(rank, 1)), limit)
	}
	return min(d, limit)
}
