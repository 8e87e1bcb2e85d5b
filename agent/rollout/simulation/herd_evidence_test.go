package simulation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
)

var (
	nodeNotReady = &readiness.Failure{Component: readiness.ComponentNode, Why: "not ready"}
	proxyExits   = &readiness.Failure{Component: "pod kube-proxy", Why: "exits", Extra: true, Starts: 1}
	second       = numbered(2)
)

func harmed(n *herdNode) bool { return n.harmed }

// A good publication reaches all nodes, and one that breaks all minions at once harms one.
func TestAFaultOnAllMinionsHarmsOne(t *testing.T) {
	for _, fault := range []*readiness.Failure{nil, nodeNotReady, proxyExits} {
		inHerd(t, 3, 100, func(f *herd) {
			for _, n := range f.nodes[3:] {
				n.fault = fault
			}
			f.newest = second
			f.run(20 * time.Minute)
			if state := f.record.Roles["minion"].State; fault == nil && state != record.Stable || fault != nil && (state != record.Refused || f.count(harmed) != 1) {
				f.Errorf("%d harmed; %s", f.count(harmed), f.says("minion"))
			}
		})
	}
}

// The publication changes all minions, and breaks one pool, wherever its names sort.
func TestEachPoolHasAFirstNode(t *testing.T) {
	for _, names := range []string{"a-%d", "minion-00%d5x", "z-%d"} {
		inHerd(t, 1, 100, func(f *herd) {
			for i := range 30 {
				f.launch(fmt.Sprintf(names, i), "minion/ingress").fault = nodeNotReady
			}
			f.run(time.Minute)
			f.newest = second
			f.run(20 * time.Minute)
			if got, still := f.count(harmed), f.count((*herdNode).broken); got != 1 || still > 0 {
				f.Errorf("%s: %d of the pool's 30 nodes were harmed and %d still are, want 1 and 0", names, got, still)
			}
		})
	}
}

// The publication changes only a pool that has no node now. Then one node of another pool boots.
func TestANewPoolHasAFallback(t *testing.T) {
	inHerd(t, 1, 3, func(f *herd) {
		for _, n := range f.nodes {
			n.same = []string{second.ID}
		}
		f.newest = second
		f.run(time.Minute)
		f.launch("general", "minion")
		f.run(time.Minute)
		gpu := f.launch("gpu", "minion/gpu")
		gpu.fault = proxyExits
		f.run(time.Hour)
		if gpu.broken() {
			f.Errorf("after an hour the new node is broken; its choices are %q; %s", choice.All(memory.Memory{}, f.view(), choice.Node{Role: "minion"}), f.says("minion"))
		}
	})
}

// The API server begins to exit three minutes after its start.
func TestMastersRecoverFromALateFault(t *testing.T) {
	inHerd(t, 3, 0, func(f *herd) {
		for _, n := range f.nodes {
			n.fault, n.after = &readiness.Failure{Component: "pod kube-apiserver", Starts: 1}, 3*time.Minute
		}
		f.newest = second
		f.run(time.Hour)
		if got := f.count((*herdNode).broken); got > 0 {
			f.Errorf("after an hour %d of 3 masters are broken; %s", got, f.says("master"))
		}
	})
}

// An add-on is published while the roll-out before it is under way. Without that publication, all nodes go back.
func TestTheWayBackOutlastsTheNextPublication(t *testing.T) {
	for _, another := range []bool{false, true} {
		inHerd(t, 1, 60, func(f *herd) {
			for _, n := range f.nodes[1:] {
				n.fault, n.after = proxyExits, 2*time.Minute
			}
			f.newest = second
			f.run(2*time.Minute + 30*time.Second)
			for _, n := range f.nodes {
				if another && n.runs == second.ID {
					f.newest, n.same = numbered(3), []string{numbered(3).ID}
				}
			}
			f.run(20 * time.Minute)
			if got := f.count((*herdNode).broken); got > 0 {
				f.Errorf("another publication: %t; %d nodes stay broken; %s", another, got, f.says("minion"))
			}
		})
	}
}

// A bad publication waits for its window. The only master is replaced, and its boot fails for six minutes because of an outage.
func TestAnOutageMovesNoBootingMaster(t *testing.T) {
	for _, outage := range []time.Duration{4 * time.Minute, 6 * time.Minute} {
		inHerd(t, 1, 0, func(f *herd) {
			const closed = "wed:02:00-wed:03:00"
			f.nodes[0].limits.Window, f.newest = closed, second
			f.run(time.Minute)
			f.terminate(f.nodes[0])

			n := f.launch("successor", "master")
			n.limits.Window, n.fault = closed, &readiness.Failure{Component: "pod kube-controller-manager", Extra: true, Starts: 1}
			for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(30 * time.Second) {
				if n.follower.BootFailed(f.Context(), reasons.Fail(reasons.PKIBlocked, "", errors.New("unseal: kms:Decrypt is denied"))) != nil {
					n.start(n.follower.Memory)
				}
			}
			f.run(time.Hour)
			if n.broken() {
				f.Errorf("after an outage of %s its controller manager exits for good; %s; the next master's choices are %q",
					outage, f.says("master"), choice.All(memory.Memory{}, f.view(), choice.Node{Role: "master", Server: true}))
			}
		})
	}
}

// A kubelet reports NotReady while its machine shuts down, as in an instance refresh or a scale-in.
func TestAScaleInRefusesNothing(t *testing.T) {
	inHerd(t, 1, 20, func(f *herd) {
		f.newest = second
		f.run(15 * time.Second)
		ending := slices.Clone(f.nodes[19:])
		for _, n := range ending {
			n.notReady = true
		}
		f.run(10 * time.Second)
		for _, n := range ending {
			f.run(10 * time.Second)
			f.terminate(n)
		}
		f.run(10 * time.Minute)
		if f.record.Roles["minion"].State != record.Stable {
			f.Errorf("they ran %s and %s; %s", ending[0].runs, ending[1].runs, f.says("minion"))
		}
	})
}

func TestNoNodeHoldsItsKindUpForEver(t *testing.T) {
	for name, cause := range map[string]func(*herd){
		"a budget blocks the first drain": func(f *herd) { f.nodes[1].blocked = true },
		"one node cannot fetch":           func(f *herd) { f.nodes[9].unusable = true },
		"a node is stopped after its turn": func(f *herd) {
			f.run(90 * time.Second)
			f.nodes[1].stopped = true
		},
		"a pool's user-data has another window": func(f *herd) {
			f.limits.Window, f.nodes[0].limits.Window, f.nodes[9].limits.Window = "00:00-02:00", "00:00-02:00", "03:00-05:00"
		},
	} {
		inHerd(t, 1, 10, func(f *herd) {
			f.newest = second
			cause(f)
			f.run(4 * time.Hour)
			if f.record.Roles["minion"].Stable != second.Short() {
				f.Errorf("%s: after 4 hours: %s", name, f.says("minion"))
			}
		})
	}
}

// The restart for a new authority must come before `pki rotate promote`, which looks only at the time.
func TestAStoppedNodeBlocksNoRotation(t *testing.T) {
	inHerd(t, 1, 10, func(f *herd) {
		f.newest = second
		f.run(time.Minute)
		f.nodes[1].stopped = true
		f.run(time.Minute)
		f.nodes[9].follower.AskToRestart(record.Request{What: "kubelet.service", AnyTime: true})
		f.run(2 * time.Hour)
		if answer := f.answers[f.nodes[9].name]; !answer.Granted {
			f.Errorf("after two hours: %s", answer.Waits)
		}
	})
}

// The master has rollout.mode restart. Minions must not try an upgrade while they are held at the old version.
func TestMinionsTryAnUpgradeOnlyWithItsVersion(t *testing.T) {
	inHerd(t, 1, 5, func(f *herd) {
		for _, n := range f.nodes[1:] {
			n.ahead = true
		}
		f.nodes[0].limits.Mode, f.newest = "restart", second
		f.run(time.Hour)
		if f.count(runsSecond) > 0 || !strings.Contains(f.says("minion"), "master-0 must get the new version") {
			f.Errorf("%d nodes run it, want none, and the master named; %s", f.count(runsSecond), f.says("minion"))
		}
	})
}

func runsSecond(n *herdNode) bool { return n.runs == second.ID }

// Only the first node soaks. A fault within that time reaches no other.
func TestSoak(t *testing.T) {
	for _, fault := range []*readiness.Failure{nil, proxyExits} {
		inHerd(t, 1, 5, func(f *herd) {
			for _, n := range f.nodes[1:] {
				n.limits.Soak, n.fault, n.after = 2*time.Hour, fault, 90*time.Minute
			}
			f.newest = second
			f.run(80 * time.Minute)
			if got := f.count(runsSecond); got != 2 || !strings.Contains(f.says("minion"), "rollout.soak") {
				f.Errorf("%d nodes run it, want the master and one minion; %s", got, f.says("minion"))
			}

			f.run(50 * time.Minute)
			want, wantRun := record.Stable, 6
			if fault != nil {
				want, wantRun = record.Refused, 1
			}
			if got := f.count(runsSecond); got != wantRun || f.record.Roles["minion"].State != want {
				f.Errorf("%d nodes run it, want %d and the state %s; %s", got, wantRun, want, f.says("minion"))
			}
		})
	}
}

// One minion cannot take a stable publication from the others. Two that have recovered without it can.
func TestALateFaultNeedsTwoWitnesses(t *testing.T) {
	for witnesses, want := range map[int]string{1: second.ID, 2: numbered(1).ID} {
		inHerd(t, 1, 5, func(f *herd) {
			for _, n := range f.nodes[1 : 1+witnesses] {
				n.fault, n.after = proxyExits, 30*time.Minute
			}
			f.newest = second
			f.run(45 * time.Minute)
			if got := f.launch("new", "minion").runs; got != want {
				f.Errorf("with %d witnesses a new node boots %s, want %s", witnesses, got, want)
			}
			if got := f.record.Roles["minion"].Stable; got != second.Short() {
				f.Errorf("the role's stable publication has moved back to %s, which would remove add-ons", got)
			}
		})
	}
}

// A master falls sick half an hour after its turn. Going back does not help, so it takes the publication again and refuses nothing.
func TestOwnSicknessRefusesNoStablePublication(t *testing.T) {
	inHerd(t, 1, 0, func(f *herd) {
		f.newest = second
		f.run(30 * time.Minute)
		f.nodes[0].notReady = true
		f.run(30 * time.Minute)
		if !runsSecond(f.nodes[0]) || len(f.record.Refusals(second.Short())) > 0 {
			f.Errorf("it runs %s, want the second publication and no refusal; %s", f.nodes[0].runs, f.says("master"))
		}
	})
}

func TestTheWayBackEnds(t *testing.T) {
	inHerd(t, 1, 1, func(f *herd) {
		f.newest = second
		f.run(record.WayBackFor + 5*time.Minute)
		for _, n := range f.nodes {
			if got := n.cached; !slices.Equal(got, []string{second.ID}) {
				f.Errorf("%s keeps %q, want only the second publication", n.name, got)
			}
		}
	})
}

func TestABlockedDrainIsTheReasonShown(t *testing.T) {
	inHerd(t, 1, 3, func(f *herd) {
		f.nodes[1].blocked, f.newest = true, second
		f.run(5 * time.Minute)
		if got := f.says("minion"); !strings.Contains(got, "minion-0000 is drained: a budget keeps shop/web") {
			f.Errorf("got %s, want the node and the pod", got)
		}
	})
}

// Each first node dies in its turn.
func TestTwoVanishedNodesRefuse(t *testing.T) {
	inHerd(t, 1, 5, func(f *herd) {
		f.newest = second
		for range 100 {
			f.run(tick)
			if at := slices.IndexFunc(f.nodes[1:], runsSecond); at >= 0 {
				f.terminate(f.nodes[1+at])
			}
		}
		if len(f.nodes) != 4 || f.record.Roles["minion"].State != record.Refused {
			f.Errorf("%d minions are left, want 3; %s", len(f.nodes)-1, f.says("minion"))
		}
	})
}

// The herd has no lock, so only the record keeps its masters apart.
func TestServersGoOneAtATime(t *testing.T) {
	inHerd(t, 5, 0, func(f *herd) {
		f.newest = second
		for range 100 {
			f.run(tick)
			if got := f.count(func(n *herdNode) bool { return n.follower.InTurn() }); got > 1 {
				f.Fatalf("%d masters have their turn, want one", got)
			}
		}
		if got := f.count(runsSecond); got != 5 {
			f.Errorf("%d masters run it, want all", got)
		}
	})
}

// Each node keeps its own window, and takes the publication when that opens.
func TestWavesWaitForTheWindow(t *testing.T) {
	inHerd(t, 1, 3, func(f *herd) {
		for _, n := range f.nodes[1:] {
			n.limits.Window = "02:00-05:00"
		}

		f.newest = second
		f.run(time.Hour)
		if says := f.says("minion"); f.count(runsSecond) != 1 || !strings.Contains(says, "held") || !strings.Contains(says, "02:00-05:00") {
			f.Errorf("before the window %d nodes run it, want only the master, and the window as the reason; %s", f.count(runsSecond), says)
		}

		f.run(90 * time.Minute)
		if got := f.count(runsSecond); got != 4 {
			f.Errorf("in the window %d nodes run it, want all; %s", got, f.says("minion"))
		}
	})
}

// The masters have moved to another etcd. One that went back by itself would serve the old one.
func TestNoWayBackAcrossAMoveOfData(t *testing.T) {
	inHerd(t, 3, 0, func(f *herd) {
		for _, n := range f.nodes {
			n.movesData = true
		}
		f.nodes[0].fault, f.nodes[0].after, f.newest = proxyExits, 10*time.Minute, second
		f.run(30 * time.Minute)
		if got := f.count(runsSecond); got != 3 {
			f.Errorf("%d masters run it, want all", got)
		}
	})
}

// A node that is down goes first, but only once: its drain would otherwise take the role's only turn again and again.
func TestABlockedDrainLetsOthersGoFirst(t *testing.T) {
	for _, down := range []bool{false, true} {
		inHerd(t, 1, 3, func(f *herd) {
			f.nodes[1].blocked, f.nodes[1].notReady, f.newest = true, down, second
			f.run(30 * time.Minute)
			if got := f.count(runsSecond); got != 3 {
				f.Errorf("down: %t: %d nodes run it, want all but the blocked one; %s", down, got, f.says("minion"))
			}
		})
	}
}
