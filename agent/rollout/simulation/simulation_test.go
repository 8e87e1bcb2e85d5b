package simulation

import (
	"context"
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/versions"
)

var (
	firstSeed = flag.Uint64("seed", 0, "the first seed of TestSimulation")
	seedCount = flag.Uint64("seeds", 0, "how many seeds TestSimulation plays, if not the usual number")
	sought    = flag.String("find", "", "make TestSimulation stop at the first story that violates this invariant, and ignore the others")
)

// simulate plays the story of one seed in virtual time, and adds what has occurred in it.
func simulate(t *testing.T, seed uint64, m mistake, occurred map[string]int) (w *world) {
	synctest.Test(t, func(t *testing.T) {
		w = &world{ctx: t.Context(), rand: rand.New(rand.NewPCG(seed, 0)), mistake: m, occurred: occurred, began: time.Now(),
			running: versions.Record{Servers: map[string]versions.Server{}}, passed: map[groupContent]bool{},
			soundAt: map[string]time.Time{}, unbootable: map[*simPublication]time.Time{}}
		w.api.Blocked = func(name string) bool {
			return slices.ContainsFunc(w.nodes, func(n *simNode) bool { return n.name == name && n.blocked })
		}
		ended, end := context.WithCancel(t.Context())
		end()
		w.ended = ended
		if seed >= firstScene {
			w.scene = scenes[int(seed-firstScene)%len(scenes)]
		}
		w.write(record.Record{})
		w.play()
	})
	return w
}

// The real Follower and Decide keep the promises in invariants_test.go, whatever the events in events_test.go do to a cluster.
func TestSimulation(t *testing.T) {
	seeds := uint64(300)
	switch {
	case *seedCount > 0:
		seeds = *seedCount
	case testing.Short():
		seeds = 15
	}

	var all []uint64
	if *seedCount == 0 {
		for i := range max(uint64(len(scenes)), seeds/5) {
			all = append(all, firstScene+i)
		}
	}
	for i := range seeds {
		all = append(all, *firstSeed+i)
	}

	occurred := map[string]int{}
	for _, seed := range all {
		w := simulate(t, seed, "", occurred)
		if w.broken != nil && string(w.broken.invariant) == *sought {
			t.Fatalf("found: seed %d violates %q: %s", seed, w.broken.invariant, w.broken.detail)
		}
		if w.broken == nil || *sought != "" {
			continue
		}
		if !t.Failed() {
			t.Logf("the story of -seed %d -seeds 1:\n%s\nthe record: %s", seed, strings.Join(w.story, "\n"), annotation.Encode(&w.record))
		}
		t.Errorf("seed %d violates %q: %s", seed, w.broken.invariant, w.broken.detail)
	}

	for _, kind := range mustOccur() {
		if occurred[kind] == 0 && *seedCount == 0 && !testing.Short() {
			t.Errorf("%q has not occurred in %d stories", kind, seeds)
		}
	}
}

func mustOccur() []string {
	all := []string{
		"1 master", "3 master", "3 etcd", "sound publication", "publication changes nothing", "publication restarts the agent",
		"undo", "retry", "pause", "upgrade", "version's assets are missing", "world breaks", "operator restarts an agent",
		"scale-out", "worker is lost", "server is lost", "all masters are lost", "agent is restarted", "reboot", "machine dies",
		"outage of the store", "long outage of the store", "outage of the API", "long outage of the API", "report through the store",
		"Save fails", "Settle fails", "Lock fails", "boot reads the mirror", "old manifest is put back", "minion lies",
		"agent restarts itself", "boot falls back",
		"node falls sick", "node is stopped", "scale-in", "group is emptied", "budget blocks", "outage during a boot",
	}
	for _, d := range defects {
		all = append(all, "publication that "+string(d))
	}
	for _, state := range record.States {
		all = append(all, "state "+string(state))
	}
	for _, phase := range []memory.Phase{memory.PhaseTrying, memory.PhasePassed, memory.PhaseReturning, memory.PhaseReturned} {
		all = append(all, "phase "+string(phase))
	}
	return all
}

func TestSimulationIsDeterministic(t *testing.T) {
	for seed := range uint64(2) {
		first, second := simulate(t, seed, "", map[string]int{}), simulate(t, seed, "", map[string]int{})
		if a, b := strings.Join(first.story, "\n"), strings.Join(second.story, "\n"); a != b {
			t.Errorf("seed %d tells two stories:\n%s\n\n%s", seed, a, b)
		}
	}
}
