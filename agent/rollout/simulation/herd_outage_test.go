package simulation

import (
	"context"
	"testing"
	"time"

	"rekindle/agent/health/readiness"
)

// outside adds failures that no publication causes.
type outside struct {
	*herdNode
	now *func() []readiness.Failure
}

func (o outside) Check(ctx context.Context) []readiness.Failure {
	if *o.now != nil {
		return (*o.now)()
	}
	return o.herdNode.Check(ctx)
}

func (f *herd) outage(nodes []*herdNode, d time.Duration, now func() []readiness.Failure) {
	for end := time.Now().Add(d); time.Now().Before(end); f.run(tick) {
		for _, n := range nodes {
			n.follower.Machine = outside{n, &now}
		}
	}
	now = nil
}

func fixed(all ...readiness.Failure) func() []readiness.Failure {
	return func() []readiness.Failure { return all }
}

func crashing(name string, shared bool) func() []readiness.Failure {
	at := time.Now()
	return func() []readiness.Failure {
		return []readiness.Failure{{Component: name, Shared: shared, Starts: 1 + int(time.Since(at)/(40*time.Second))}}
	}
}

func TestAnOutageAfterARollOutRefusesNothing(t *testing.T) {
	for _, name := range []string{"shared crash", "etcd stopped", "cni add-on"} {
		inHerd(t, 3, 20, func(f *herd) {
			f.newest = second
			f.run(20 * time.Minute)
			f.record.Paused = time.Now()
			switch name {
			case "shared crash":
				f.outage(f.nodes[:3], 2*time.Minute, crashing("pod kube-apiserver", true))
			case "etcd stopped":
				f.outage(f.nodes[:3], 7*time.Minute, fixed(readiness.Failure{Component: "pod etcd-main"}))
			default:
				f.outage(f.nodes[3:], 7*time.Minute, fixed(*nodeNotReady))
			}
			f.record.Paused = time.Time{}
			f.run(time.Hour)
			if got := f.count(runsSecond); got != 23 {
				f.Errorf("%s: %d nodes run it, want 23; %s; %s", name, got, f.says("master"), f.says("minion"))
			}
		})
	}
}

func TestABootDuringAnOutageRefusesNothing(t *testing.T) {
	inHerd(t, 1, 0, func(f *herd) {
		f.newest = second
		f.run(2 * time.Hour)
		f.terminate(f.nodes[0])
		n := f.launch("next", "master")
		f.outage(f.nodes, 2*time.Minute, crashing("pod kube-apiserver", true))
		f.run(time.Hour)
		if !runsSecond(n) {
			f.Errorf("it runs %s, want the stable publication; %s", n.runs, f.says("master"))
		}
	})
}

func TestNodesThatAreCutOffLateGoBack(t *testing.T) {
	inHerd(t, 1, 10, func(f *herd) {
		for _, n := range f.nodes[1:] {
			n.fault, n.after = &readiness.Failure{Component: readiness.ComponentPod, Shared: true}, 10*time.Minute
		}
		f.newest = second
		f.run(2 * time.Hour)
		if got := f.count((*herdNode).broken); got > 0 {
			f.Errorf("%d nodes are broken, want none; %s", got, f.says("minion"))
		}
	})
}

func TestASickKindExposesOneNode(t *testing.T) {
	for _, shared := range []bool{true, false} {
		inHerd(t, 1, 10, func(f *herd) {
			for _, n := range f.nodes[1:] {
				n.fault = &readiness.Failure{Component: readiness.ComponentPod, Certain: true}
			}
			f.newest = second
			f.outage(f.nodes[1:], 8*time.Minute, fixed(readiness.Failure{Component: readiness.ComponentPod, Shared: shared}))
			f.run(2 * time.Hour)
			if got := f.count(harmed); got > 1 || f.count((*herdNode).broken) > 0 {
				f.Errorf("shared %t: %d were harmed and %d still are, want 1 and 0; %s", shared, got, f.count((*herdNode).broken), f.says("minion"))
			}
		})
	}
}

func TestANewKindAvoidsAWithdrawnPublication(t *testing.T) {
	inHerd(t, 1, 5, func(f *herd) {
		f.newest = second
		f.run(10 * time.Minute)
		f.launch("later", "minion")
		for _, n := range f.nodes[1:] {
			n.fault, n.after = proxyExits, 20*time.Minute
		}
		f.run(30 * time.Minute)
		n := f.launch("gpu", "minion/gpu")
		n.fault, n.after = proxyExits, 20*time.Minute
		f.run(2 * time.Hour)
		if n.broken() {
			f.Errorf("it runs %s, want the first publication; %s", n.runs, f.says("minion"))
		}
	})
}

func TestAKindOfOneNodeHoldsNobodyUp(t *testing.T) {
	for _, role := range []string{"minion", "master"} {
		inHerd(t, 2, 5, func(f *herd) {
			f.launch("x", role+"/other").unusable = true
			f.run(time.Minute)
			f.newest = second
			f.run(time.Hour)
			if f.record.Roles["minion"].Stable != second.Short() {
				f.Errorf("%s; %s; want the second publication stable", f.says("master"), f.says("minion"))
			}
		})
	}
}

func TestTheWayBackEndsAfterAWithdrawal(t *testing.T) {
	inHerd(t, 3, 0, func(f *herd) {
		f.nodes[0].fault, f.nodes[0].after = proxyExits, 20*time.Minute
		f.newest = second
		f.run(2 * time.Hour)
		if p := f.nodes[1].follower.Memory.Phase(); p != "" {
			f.Errorf("a healthy master is in the phase %s, want none; %s", p, f.says("master"))
		}
	})
}
