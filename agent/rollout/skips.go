package rollout

import (
	"context"
	"slices"

	"rekindle/agent/health/readiness"
)

// podProbes are the probes that a healthy node may be unable to run, for example because it is full.
var podProbes = []string{readiness.ComponentRuntime, readiness.ComponentPod, readiness.ComponentService}

// noteProbes records which probes run before a trial. The others are excused if they cannot run afterwards either, unless they ran
// before an earlier attempt, or before a publication that is still unproved.
func (f *Follower) noteProbes(t *Trial) {
	unknown := slices.DeleteFunc(slices.Clone(f.found), func(f readiness.Failure) bool { return !f.Unknown })
	t.Ran = union(except(podProbes, components(unknown)), f.wish.reached)

	var earlier []string
	if last := f.Memory.Trial; last != nil && last.ID == t.ID {
		earlier = union(last.Ran, last.Lost)
	}
	if doubt := f.Memory.Doubt; doubt != nil {
		earlier = union(earlier, doubt.Ran)
	}
	t.Lost = except(earlier, t.Ran)
}

// askCloud notes which AWS services answer. Only a node whose turn has come asks them, so a publication causes no burst of requests.
func (f *Follower) askCloud(ctx context.Context) {
	if reach := f.wish.change.Reach; reach != nil {
		f.wish.reached = reach(ctx)
	}
}

// Expected returns the probes that have run before a change which the node has yet to prove. Only Machine.Check may call it.
func (f *Follower) Expected() []string {
	switch m := &f.Memory; {
	case m.phase() == PhaseTrying:
		return union(m.Trial.Ran, m.Trial.Lost)
	case m.Doubt != nil:
		return m.Doubt.Ran
	}
	return nil
}

// counted returns what the last check has found, without the skipped probes that do not count. One that ran before the turn counts as
// unknown until the trial has passed. Later it only withholds the proof, since a node may fill up at any time.
func (f *Follower) counted() []readiness.Failure {
	failures := slices.DeleteFunc(slices.Clone(f.found), func(f readiness.Failure) bool { return f.Skipped })
	if f.Memory.phase() == PhaseTrying {
		failures = append(failures, f.skippedOf(f.Memory.Trial.Ran)...)
	}
	return failures
}

// skippedOf returns those of some probes that ran before, and could not at the last check.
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
