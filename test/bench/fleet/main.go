// Command fleet measures how much of an account's API rate limits a cluster uses when all its nodes boot at once.
//
// One process cannot run 5,000 full agents, so there are two stages. The first boots a small cluster of real agents on a fake AWS
// (test/fake/cloud) and counts each node's EC2 and Auto Scaling requests. The second runs only the parts of the agent that call AWS, for 5,000
// nodes on a virtual clock, with the real SDK clients, backoff and retries. Those parts are a minion's join and launch hook, and the
// masters' lookups of joining instances and Nodes. Machines, kubelets and gossip are simulated. Computation takes no virtual time, so only
// AWS latency spaces the requests, and the peaks are higher than on real machines.
//
// It prints a line for each number, `name value unit`, and exits with 1 if a target is missed.
package main

import (
	"context"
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
	"rekindle/test/fake/cloud"
)

func main() { bench.Main("fleet", run, nil) }

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("fleet", pflag.ExitOnError)
	binary := flags.String("binary", "", "the rekindle binary; default: built from this checkout")
	watch := flags.Duration("watch", 30*time.Second, "how long the real nodes are watched after their boot; 0: none boot")
	size := flags.Int("nodes", 5000, "nodes that are launched at once")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var missed error
	if *watch > 0 {
		asked, err := small(ctx, *binary, *watch)
		if err != nil {
			return err
		}
		missed = reportSmall(asked)
	}
	var c *cloud.Cloud
	bubble(func(t *testing.T) (err error) {
		c, err = launch(t, *size)
		return err
	}, func() error { return errors.Join(missed, reportFleet(c.Requests())) })
	return nil
}

// bubble calls inside in a synctest bubble and then calls after. Only tests can use synctest, so it runs both under testing.Main, which
// exits the program.
func bubble(inside func(*testing.T) error, after func() error) {
	testing.Init()
	_ = flag.CommandLine.Parse(nil) // pflag handles the arguments; parsing none cannot fail
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "fleet", F: func(t *testing.T) {
		var err error
		synctest.Test(t, func(t *testing.T) { err = inside(t) })
		if err == nil {
			err = after()
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "bench-fleet:", err)
			t.Fail()
		}
	}}}, nil, nil)
}
