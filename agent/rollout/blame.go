package rollout

import (
	"errors"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/status/reasons"
)

// diskErrors are the kernel's words for a disk that is full or broken. Other programs pass them on only as text.
var diskErrors = []string{"no space left on device", "disk quota exceeded", "input/output error"}

func namesDiskError(text string) bool {
	return slices.ContainsFunc(diskErrors, func(words string) bool { return strings.Contains(strings.ToLower(text), words) })
}

// ofMachine reports whether a fault of the machine may explain one of the failures.
func ofMachine(failures []readiness.Failure) bool {
	return slices.ContainsFunc(failures, func(f readiness.Failure) bool { return f.MachineFault || namesDiskError(f.Why) })
}

// failsLocally reports whether the machine or its agent may be the cause of the node's trouble. That says nothing of the publication.
func (f *Follower) failsLocally(why string) bool {
	return f.health.ofMachine || ofMachine(f.failures) || namesDiskError(why) || f.isTooOld()
}

// isTooOld reports whether the boot fails because the agent cannot read the publication.
func (f *Follower) isTooOld() bool {
	reason, _ := reasons.Of(f.boot.err)
	return reason == reasons.AgentTooOld && !f.up.Load()
}

// LongestPause returns how far the pause may grow before a failed apply is repeated. One that interrupts a service waits for longer.
func LongestPause(err error) time.Duration {
	if failed, ok := errors.AsType[*apply.Error](err); ok && failed.Locked {
		return lastRetry
	}
	return time.Minute
}
