// Command rollout measures how soon a harmless publication, which restarts the kubelet, reaches a cluster with the default settings, and
// how many requests that takes. It has three runs:
//
//   - calm: 3 masters and 1,000 minions, in ten pools and three zones.
//   - outage: the same, with a slow store, and with the API away for long enough that minions report through the store.
//   - agents: real agents on a few simulated nodes, whose requests are counted at the S3 server.
//
// The first two run the real Follower, Reporter and Decider in a testing/synctest bubble. So their durations depend on the protocol
// and on assumptions.go, and not on the machine. They count only the protocol's own requests.
//
// Results are printed as "name value unit". The command exits with 1 if it misses a target: the first turn within 15 seconds, and all
// nodes stable within 15 minutes.
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"
)

// withOutage has the defaults of the second run. Minions turn to the store after a minute, so ten more seconds let all of them do it.
var withOutage = scenario{name: "outage", minions: 1000, latency: 50 * time.Millisecond, outage: 70 * time.Second, outageAt: 25}

func main() {
	tests, err := parse(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-rollout:", err)
		os.Exit(1)
	}

	testing.Init()
	_ = flag.CommandLine.Parse(nil) // pflag handles the arguments; parsing none cannot fail
	testing.Main(regexp.MatchString, tests, nil, nil)
}

// parse returns the runs as tests, because only tests can use synctest.
func parse(args []string) ([]testing.InternalTest, error) {
	s, flags := withOutage, pflag.NewFlagSet("rollout", pflag.ExitOnError)
	names := flags.StringSlice("runs", []string{"calm", "outage", "agents"}, "the runs; a name may be repeated")
	binary := flags.String("binary", "", "agents: the rekindle binary; default: built from this checkout")
	flags.IntVar(&s.minions, "minions", s.minions, "calm and outage: minions in the cluster")
	flags.DurationVar(&s.latency, "latency", s.latency, "outage: the time for each request to the store")
	flags.DurationVar(&s.outage, "outage", s.outage, "outage: how long the API is away")
	flags.IntVar(&s.outageAt, "outage-at", s.outageAt, "outage: the percentage of minions that are done when it begins")
	if err := flags.Parse(args); err != nil {
		return nil, err
	}
	if s.minions < 1 {
		return nil, fmt.Errorf("--minions %d: give at least 1", s.minions)
	}

	runs := map[string]func(*testing.T) error{
		"calm":   func(t *testing.T) error { return report(t, scenario{name: "calm", minions: s.minions}) },
		"outage": func(t *testing.T) error { return report(t, s) },
		"agents": func(t *testing.T) error { return countAgents(t.Context(), t.TempDir(), *binary) },
	}
	var tests []testing.InternalTest
	for _, name := range *names {
		if runs[name] == nil {
			return nil, fmt.Errorf("--runs %s: give calm, outage or agents", name)
		}
		tests = append(tests, testing.InternalTest{Name: name, F: func(t *testing.T) {
			if err := runs[name](t); err != nil {
				t.Error(err)
			}
		}})
	}
	return tests, nil
}

// report prints the result of a run in virtual time, and compares it with the targets.
func report(t *testing.T, s scenario) error {
	r, err := measure(t, s)
	if err != nil {
		return err
	}
	r.print()
	return r.check()
}

func measure(t *testing.T, s scenario) (r result, err error) {
	synctest.Test(t, func(t *testing.T) { r, err = rollOut(t.Context(), s) })
	return r, err
}
