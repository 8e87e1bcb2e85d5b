package follower

import (
	"context"
	"slices"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/watch"
)

// podProbes are the probes that a healthy node may be unable to run, for example because it is full.
var podProbes = []string{readiness.ComponentRuntime, readiness.ComponentPod, readiness.ComponentService}

// noteProbes records which probes run before a trial. Any other probe may also be skipped after the change, unless it ran before
// an earlier attempt, or before a publication that is still unproved.
func (f *Follower) noteProbes(t *memory.Trial) {
	unknown := slices.DeleteFunc(slices.Clone(f.found), func(f readiness.Failure) bool { return !f.Unknown })
	t.Ran = union(except(podProbes, watch.Components(unknown)), f.next.reached)

	var earlier []string
	if last := f.Memory.Trial; last != nil && last.ID == t.ID {
		earlier = union(last.Ran, last.Lost)
	}
	if proof := f.Memory.Proof; proof != nil {
		earlier = union(earlier, proof.Ran)
	}
	t.Lost = except(earlier, t.Ran)
}

// noteReachable records which AWS services answer. A node asks them only when its turn has come, so a publication causes no burst
// of requests.
func (f *Follower) noteReachable(ctx context.Context) {
	if reach := f.next.change.Reach; reach != nil {
		f.next.reached = reach(ctx)
	}
}

// Expected returns the probes that have run before a change which the node has yet to prove. Only Machine.Check may call it.
func (f *Follower) Expected() []string {
	switch m := &f.Memory; {
	case m.Phase() == memory.PhaseTrying:
		return union(m.Trial.Ran, m.Trial.Lost)
	case m.Proof != nil:
		return m.Proof.Ran
	}
	return nil
}

// counted returns the failures of the last check, without the skipped probes. A skipped probe that ran before the turn counts as
// unknown until the trial has passed. Later it only withholds the proof, because a node may fill up at any time.
func (f *Follower) counted() []readiness.Failure {
	failures := slices.DeleteFunc(slices.Clone(f.found), func(f readiness.Failure) bool { return f.Skipped })
	if f.Memory.Phase() == memory.PhaseTrying {
		failures = append(failures, f.skippedOf(f.Memory.Trial.Ran)...)
	}
	return failures
}

// skippedOf returns a failure for each probe in ran that the last check has skipped.
func (f *Follower) skippedOf(ran []string) (all []readiness.Failure) {
	for _, failure := range f.found {
		if failure.Skipped && slices.Contains(ran, failure.Component) {
			failure.Why = "its probe ran before the turn, and cannot run now: " + failure.Why
			all = append(all, failure)
		}
	}
	return all
}

func union(a, b []string) []string { return slices.Concat(a, except(b, a)) }

func except(all, names []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(names, name) })
}
