package record

import (
	"slices"
	"time"
)

const (
	// A server renews its report after RenewAfter, and no longer counts after ForgetAfter. Shorter times cost more writes. Longer
	// times let a dead server hold up a roll-out, unless its successor or EC2 shows that it is gone.
	RenewAfter  = 2 * time.Minute
	ForgetAfter = 10 * time.Minute

	// MaxListed limits the record's publications, besides those that a kind needs.
	MaxListed = 20
)

// Last returns the last n elements, or all if there are fewer.
func Last[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

// MaxRejected limits the refusals that a node remembers and reports.
const MaxRejected = 4

const (
	// WayBackFor is how long after its turn a node still goes back. A longer time catches later faults. It also keeps more assets on the
	// disk, and makes more nodes go back for a fault of their own.
	WayBackFor = time.Hour
	// MaxWaysBack limits the steps that a node or a kind remembers.
	MaxWaysBack = 3
)

// Thinned drops one step if there are more than MaxWaysBack. The oldest step stays until it has expired, because it lies before
// all changes of the last hour.
func Thinned[T any](steps []T, oldestExpired bool) []T {
	switch {
	case len(steps) <= MaxWaysBack:
		return steps
	case oldestExpired:
		return steps[1:]
	}
	return slices.Concat(steps[:1], steps[2:])
}
