// Package watch turns a series of health checks into a finding: the node is healthy, it is broken, or the cause is unclear.
package watch

import (
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/internal/pace"
)

// SettleTime is how long a node must stay healthy before it counts as healthy. A longer time catches more components that fail
// soon after they start, and makes every wave that much slower.
var SettleTime = pace.Scaled(20 * time.Second)

const (
	// Crashes is how often a container must exit, while all that it depends on works, before the node stops waiting for it.
	Crashes = 3
	// BlameAfter is how long the same component must have failed to be the certain cause.
	BlameAfter = time.Minute
)

// Finding is what a Watch has found so far.
type Finding int

// The findings.
const (
	Pending Finding = iota
	Healthy         // nothing has failed for SettleTime
	Broken          // a component fails for a cause on this node
	Unclear         // a component has failed for too long, perhaps because of other nodes or an outage
)

// Watch follows a node's health over time. The zero value starts now.
type Watch struct {
	healthySince, FailingSince time.Time // FailingSince is reset only once the node has settled

	cause      readiness.Failure // the first failure in the order of dependencies, as first seen
	causeSince time.Time         // when that failure became the first

	InTurn bool // the node has just changed, so a container that exits counts even if an outage could explain it
	Sure   bool // the last finding has more evidence than a time-out

	SawMachineFault bool // since the node was last healthy, a fault of the machine has been seen
}

// Judge adds an observation, and returns the finding. limit is how long the node may fail. The time that the node then needs to
// settle does not count.
func (w *Watch) Judge(failures []readiness.Failure, limit time.Duration) Finding {
	now := time.Now()
	if len(failures) == 0 {
		if w.healthySince.IsZero() {
			w.healthySince = now
		}
		if now.Sub(w.healthySince) < SettleTime {
			return Pending
		}
		*w = Watch{healthySince: w.healthySince}
		return Healthy
	}

	first := failures[0]
	w.healthySince, w.SawMachineFault = time.Time{}, w.SawMachineFault || HasMachineFault(failures)
	if w.FailingSince.IsZero() {
		w.FailingSince = now
	}
	if first.Component != w.cause.Component || first.Shared != w.cause.Shared || first.Unknown != w.cause.Unknown {
		w.cause, w.causeSince = first, now
	}
	if w.cause.Starts == 0 {
		w.cause.Starts = first.Starts
	}

	keepsExiting := first.Starts >= w.cause.Starts+Crashes-1 && (w.InTurn || !first.Shared)
	w.Sure = keepsExiting || len(Certain(failures)) > 0
	switch {
	case w.Sure:
		return Broken
	case now.Sub(w.FailingSince) < limit:
		return Pending
	case first.Shared || first.Unknown || now.Sub(w.causeSince) < min(BlameAfter, limit/2):
		return Unclear
	}
	return Broken
}
