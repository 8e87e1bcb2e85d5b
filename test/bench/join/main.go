// Command join measures a mass join of 2,000 nodes, and then of 50: how many nodes per second one master signs certificates for, how long
// a node waits, and how much memory the master uses.
//
// The master is the real server, in a subprocess ("serve"). The nodes are real clients in this process, each with its own address in
// 127.0.0.0/8, keys and instance credentials. Fake STS and EC2 (test/fake/cloud) also run in this process, verify every signature and add
// realistic latency. Everything shares the same CPUs, so a master on its own is faster than reported. Each result is the median of several
// runs, each with a new master, printed as "name value unit".
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"rekindle/test/bench"
)

func main() { bench.Main("join", run, map[string]bench.Run{"serve": serve}) }

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("join", pflag.ContinueOnError)
	nodes := flags.IntSlice("nodes", []int{2000, 50}, "nodes that join at once, in each set of runs")
	runs := flags.Int("runs", 3, "runs of each set")
	profile := flags.String("cpuprofile", "", "where the last master writes its CPU profile")
	verbose := flags.BoolP("verbose", "v", false, "tell each run, and what the nodes wait for")
	if err := flags.Parse(args); err != nil {
		return err
	}
	for _, n := range *nodes {
		var samples []sample
		for i := range *runs {
			s, err := massJoin(ctx, n, *profile, *verbose)
			if err != nil {
				return fmt.Errorf("%d nodes, run %d: %w", n, i+1, err)
			}
			if *verbose {
				fmt.Fprintf(os.Stderr, "%d nodes, run %d: %v, %+v\n", n, i+1, s.took, s.master)
			}
			samples = append(samples, s)
		}
		report(os.Stdout, n, samples)
	}
	return nil
}
