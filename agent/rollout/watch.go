package rollout

import (
	"slices"
	"strings"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/internal/pace"
)

// settleTime is how long a node must stay healthy before it counts as healthy. A longer time catches more components that fail
// soon after they start, and makes every wave that much slower.
var settleTime = pace.Scaled(20 * time.Second)

const (
	// crashes is how often a container must exit, while all that it depends on works, before the node stops waiting for it.
	crashes = 3
	// blameAfter is how long the same component must have failed to be the certain cause.
	blameAfter = time.Minute
)

// finding is what a watch has found so far.
type finding int

const (
	pending  finding = iota
	healthy          // nothing has failed for settleTime
	broken           // a component fails for a cause on this node
	doubtful         // a component has failed for too long, perhaps because of other nodes or an outage
)

// watch follows a node's health over time. The zero value starts now.
type watch struct {
	healthy, failing time.Time // since when; failing is reset only once the node has settled

	cause  readiness.Failure // the first failure in the order of dependencies, as first seen
	causes time.Time         // since when it is the first

	inTurn bool // the node has just changed, so a container that exits counts even if an outage could explain it
	sure   bool // the last finding rests on more than a time-out

	ofMachine bool // since the node was last healthy, a fault of the machine has been seen
}

// judge takes one more observation. limit is how long the node may fail; the time that it then needs to settle does not count.
func (w *watch) judge(failures []readiness.Failure, limit time.Duration) finding {
	now := time.Now()
	if len(failures) == 0 {
		if w.healthy.IsZero() {
			w.healthy = now
		}
		if now.Sub(w.healthy) < settleTime {
			return pending
		}
		*w = watch{healthy: w.healthy}
		return healthy
	}

	first := failures[0]
	w.healthy, w.ofMachine = time.Time{}, w.ofMachine || ofMachine(failures)
	if w.failing.IsZero() {
		w.failing = now
	}
	if first.Component != w.cause.Component || first.Shared != w.cause.Shared || first.Unknown != w.cause.Unknown {
		w.cause, w.causes = first, now
	}
	if w.cause.Starts == 0 {
		w.cause.Starts = first.Starts
	}

	keepsExiting := first.Starts >= w.cause.Starts+crashes-1 && (w.inTurn || !first.Shared)
	w.sure = keepsExiting || len(certain(failures)) > 0
	switch {
	case w.sure:
		return broken
	case now.Sub(w.failing) < limit:
		return pending
	case first.Shared || first.Unknown || now.Sub(w.causes) < min(blameAfter, limit/2):
		return doubtful
	}
	return broken
}

// components returns the names of the components that fail.
func components(failures []readiness.Failure) (names []string) {
	for _, f := range failures {
		names = append(names, f.Component)
	}
	return names
}

// without returns the failures of all other components than the named ones.
func without(failures []readiness.Failure, names ...string) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return slices.Contains(names, f.Component) })
}

// essential returns the failures that keep a node from being ready.
func essential(failures []readiness.Failure) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return f.Minor })
}

// certain returns the failures that waiting does not end.
func certain(failures []readiness.Failure) []readiness.Failure {
	return slices.DeleteFunc(slices.Clone(failures), func(f readiness.Failure) bool { return !f.Certain })
}

// maxCauses limits how many failures explain names.
const maxCauses = 3

func explain(failures []readiness.Failure) string {
	var texts []string
	for _, f := range failures[:min(len(failures), maxCauses)] {
		texts = append(texts, f.Component+": "+f.Why)
	}
	return strings.Join(texts, "; ")
}
