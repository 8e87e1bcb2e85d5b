// Command rollout measures how soon a harmless publication, which restarts the kubelet, reaches 3 masters and 1,000 minions that have the
// default configuration.
//
// Every node runs the real rollout.Follower, and every master the real rollout.Decide, in a testing/synctest bubble. So durations depend
// on the protocol and on the delays in node.go, and not on the machine. Store requests are those for the manifest and the records, without
// the publication's assets. Results are printed as "name value unit". The command exits with 1 if it misses a target: the first turn
// within 15 seconds, and all nodes stable within 15 minutes.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"rekindle/test/bench"
)

const (
	firstTurnTarget = 15 * time.Second
	stableTarget    = 15 * time.Minute
)

// result is what one roll-out has cost. Times count from the publication.
type result struct {
	firstTurn, mastersDone, stable time.Duration

	mostTurns     int
	largestRecord int // bytes
	writes        int // of the record
	requests      int // to the store, by all minions
}

// main runs under testing.Main, because only tests can use synctest.
func main() {
	minions := pflag.Int("minions", 1000, "minions in the cluster")
	pflag.Parse()

	testing.Init()
	_ = flag.CommandLine.Parse(nil) // pflag handles the arguments; parsing none cannot fail
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "rollout", F: func(t *testing.T) {
		r, err := measure(t, *minions)
		if err == nil {
			r.print(*minions)
			err = r.check()
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "bench-rollout:", err)
			t.Fail()
		}
	}}}, nil, nil)
}

func measure(t *testing.T, minions int) (r result, err error) {
	if minions < 1 {
		return r, fmt.Errorf("%d minions: at least 1", minions)
	}
	synctest.Test(t, func(t *testing.T) { r, err = rollOut(t.Context(), minions) })
	return r, err
}

func (r result) print(minions int) {
	bench.Print("first_turn", r.firstTurn.Seconds(), "s")
	bench.Print("masters_done", r.mastersDone.Seconds(), "s")
	bench.Print("all_stable", r.stable.Minutes(), "min")
	bench.Print("most_turns_at_once", float64(r.mostTurns), "nodes")
	bench.Print("largest_record", float64(r.largestRecord)/1024, "KiB")
	bench.Print("record_writes", float64(r.writes), "writes")
	bench.Print("store_requests_per_minion", float64(r.requests)/float64(minions), "requests")
}

func (r result) check() (err error) {
	if r.firstTurn > firstTurnTarget {
		err = fmt.Errorf("the first turn began after %s, and the target is %s", r.firstTurn, firstTurnTarget)
	}
	if r.stable > stableTarget {
		err = errors.Join(err, fmt.Errorf("all nodes were stable after %s, and the target is %s", r.stable, stableTarget))
	}
	return err
}
