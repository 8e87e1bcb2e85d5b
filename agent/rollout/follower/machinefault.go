package follower

import (
	"errors"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/reasons"
)

// failsLocally reports whether the machine or its agent may be the cause of a failure. Such a failure is no evidence about the
// publication.
func (f *Follower) failsLocally(why string) bool {
	machineFails := f.health.SawMachineFault || watch.HasMachineFault(f.failures) || watch.NamesDiskError(why)
	return machineFails || f.isTooOld()
}

// isTooOld reports whether the boot fails because the agent cannot read the publication.
func (f *Follower) isTooOld() bool {
	reason, _ := reasons.Of(f.boot.err)
	return reason == reasons.AgentTooOld && !f.up.Load()
}

// LongestPause returns how far the pause may grow before a failed apply is repeated. An apply that interrupts a service waits
// longer.
func LongestPause(err error) time.Duration {
	if failed, ok := errors.AsType[*apply.Error](err); ok && failed.Locked {
		return lastRetry
	}
	return time.Minute
}
