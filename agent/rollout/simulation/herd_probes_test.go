package simulation

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
)

var (
	podSkipped = readiness.Failure{Component: readiness.ComponentPod, Why: "no address", Unknown: true, Skipped: true}
	noService  = readiness.Failure{Component: readiness.ComponentService, Shared: true, Minor: true}
	noEC2      = readiness.Failure{Component: "EC2", Why: "no answer", Unknown: true, Skipped: true, Minor: true}
)

// lacking is a node with a failure that going back does not end. Its publications change kube-proxy, and need EC2.
type lacking struct {
	*herdNode
	failure readiness.Failure
	lasts   func() bool
}

func lack(nodes []*herdNode, failure readiness.Failure, lasts func(*herdNode) bool) {
	for _, n := range nodes {
		n.follower.Machine = lacking{n, failure, func() bool { return lasts(n) }}
	}
}

func (l lacking) Check(ctx context.Context) []readiness.Failure {
	if l.lasts() {
		return append(l.herdNode.Check(ctx), l.failure)
	}
	return l.herdNode.Check(ctx)
}

func (l lacking) Prepare(ctx context.Context, id string) (follower.Change, error) {
	change, err := l.herdNode.Prepare(ctx, id)
	change.Touches = []string{readiness.ComponentService}
	change.Reach = func(ctx context.Context) []string {
		if slices.Contains(watch.Components(l.Check(ctx)), noEC2.Component) {
			return nil
		}
		return []string{noEC2.Component}
	}
	return change, err
}

func forEver(*herdNode) bool { return true }

// A probe has never worked on any node. The first node must still go alone until its soak is over.
func TestANodeWithAnExcusedProbeSoaks(t *testing.T) {
	for _, failure := range []readiness.Failure{podSkipped, noEC2, noService} {
		for role, minions := range map[string]int{"master": 0, "minion": 10} {
			inHerd(t, 3, minions, func(f *herd) {
				nodes := f.nodes
				if minions > 0 {
					nodes = f.nodes[3:]
				}
				lack(nodes, failure, forEver)
				for _, n := range nodes {
					n.limits.Soak = 30 * time.Minute
				}

				f.newest = second
				f.run(25 * time.Minute)
				if got := f.count(runsSecond) - (len(f.nodes) - len(nodes)); got != 1 {
					f.Errorf("%s: %d nodes run the publication during the soak, want 1; %s", failure.Component, got, f.says(role))
				}
				f.run(25 * time.Minute)
				if proved := f.record.Roles[role].State == record.Stable; proved != failure.Skipped {
					f.Errorf("%s: after the soak: %s; want a proof only with a skipped probe", failure.Component, f.says(role))
				}
			})
		}
	}
}

// The probe runs on each minion before its turn, and on none with the publication.
func TestAPublicationThatStopsAProbeIsRefused(t *testing.T) {
	for _, failure := range []readiness.Failure{podSkipped, noEC2} {
		inHerd(t, 1, 20, func(f *herd) {
			lack(f.nodes[1:], failure, func(n *herdNode) bool {
				n.harmed = n.harmed || runsSecond(n)
				return runsSecond(n)
			})
			f.newest = second
			f.run(time.Hour)
			refused := f.record.Roles["minion"].State == record.Refused && strings.Contains(f.says("minion"), failure.Why)
			if got := f.count(harmed); got > 2 || f.count(runsSecond) != 1 || !refused {
				f.Errorf("%d minions took it, want two at most, and all back; %s", got, f.says("minion"))
			}
		})
	}
}

// The first node's probe stops in its turn or in its soak, and going back does not help. Each remedy that the status names ends the wait.
func TestALostProbeWithholdsTheProof(t *testing.T) {
	for _, after := range []time.Duration{0, 5 * time.Minute} {
		for _, remedy := range []string{"remove the cause", "terminate the node", "rollout undo"} {
			inHerd(t, 1, 5, func(f *herd) {
				first, lost, mended := f.nodes[1], false, false
				lack(f.nodes[1:2], podSkipped, func(n *herdNode) bool {
					lost = lost || runsSecond(n) && time.Since(n.since) >= after
					return lost && !mended
				})
				for _, n := range f.nodes[1:] {
					n.limits.Soak = 10 * time.Minute
				}

				f.newest = second
				f.run(3 * time.Hour)
				for _, says := range []string{f.says("minion"), first.waits} {
					if f.count(runsSecond) != 2 || !strings.Contains(says, "cannot run now: no address") || !strings.Contains(says, remedy) {
						f.Fatalf("after %s: %d nodes run it, want the master and one minion, the cause and %q: %s", after, f.count(runsSecond), remedy, says)
					}
				}

				switch remedy {
				case "remove the cause":
					mended = true
				case "terminate the node":
					f.terminate(first)
				default:
					f.newest = numbered(3)
				}
				f.run(time.Hour)
				if f.record.Roles["minion"].State != record.Stable {
					f.Errorf("after %s, %s: %s, want it stable", after, remedy, f.says("minion"))
				}
			})
		}
	}
}

// Nodes fill up after the proof, and stay where they are.
func TestALateSkipSendsNoNodeBack(t *testing.T) {
	inHerd(t, 1, 5, func(f *herd) {
		f.newest = second
		f.run(10 * time.Minute)
		f.record.Paused = time.Now()
		lack(f.nodes, podSkipped, forEver)
		f.run(30 * time.Minute)
		if got := f.count(runsSecond); got != 6 {
			f.Errorf("%d nodes run it, want all; %s", got, f.says("minion"))
		}
	})
}

// The first node by name is full, so it would not find the fault.
func TestANodeThatCanRunTheProbeGoesFirst(t *testing.T) {
	inHerd(t, 1, 40, func(f *herd) {
		lack(f.nodes[1:2], podSkipped, forEver)
		for _, n := range f.nodes[2:] {
			n.fault = &readiness.Failure{Component: readiness.ComponentPod, Certain: true}
		}
		f.newest = second
		f.run(20 * time.Minute)
		if got := f.count(harmed); got != 1 || runsSecond(f.nodes[1]) {
			f.Errorf("%d nodes were harmed, want one, and the full node left alone; %s", got, f.says("minion"))
		}
	})
}
