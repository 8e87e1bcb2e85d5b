// Command conformance boots a real Kubernetes cluster and runs the upstream conformance suite against it:
//
//	cd test && go run ./machine/kubernetes/conformance --seed 7 --budget 10m
//
// `make conformance` runs it. The last line of output is "N passed, N failed, N skipped". It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"syscall"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/kubernetes/conformance/suite"
	"rekindle/test/machine/region"
)

var (
	given   = cluster.AddFlags("conformance")
	minions = flag.Int("minions", 2, "how many; tests of several nodes need two")
	seed    = flag.Int64("seed", 0, "picks the sample and its order (default: another one each time)")
	all     = flag.Bool("all", false, "run all tests, also those that need the cluster for themselves, however long they take")
	budget  = flag.Duration("budget", 10*time.Minute, "how long a sample may take, without the boot")
	procs   = flag.Int("procs", 8, "how many tests run at a time; with more of them, more time out on a small machine")
	focus   = flag.String("focus", "", "run only tests whose names match this regular expression")
)

// bootLimit is how long the cluster may take from the launch until all its nodes are Ready.
const bootLimit = 5 * time.Minute

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code, err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "conformance:", err)
		code = 1
	}
	os.Exit(code)
}

func run(ctx context.Context) (code int, err error) {
	o, err := given.Options()
	if err != nil {
		return 1, err
	}
	o.Suite = true
	if o.Dir == "" {
		return cluster.Begin(ctx, o)
	}
	return judge(ctx, o)
}

// judge runs in the process that hosts the machines. It boots them, runs the suite in their network and prints the result.
func judge(ctx context.Context, o cluster.Options) (code int, err error) {
	if err := region.Enter(); err != nil {
		return 1, err
	}
	if err := errors.Join(os.RemoveAll(given.Out), os.MkdirAll(given.Out, 0o755)); err != nil {
		return 1, err
	}
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return 1, err
	}
	var found suite.Result
	defer func() {
		if err != nil || found.Failed() {
			for _, m := range c.Machines() {
				err = errors.Join(err, m.Save(context.WithoutCancel(ctx), given.Out))
			}
		}
		err = errors.Join(err, c.Close())
		if found.Ran() {
			found.Print(os.Stdout) // now, so that the numbers are the last line
		}
	}()
	start := time.Now()
	if err := c.Launch(1, *minions); err != nil {
		return 1, err
	}
	booting, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	err = c.Await(booting, "nodes", func(ctx context.Context) error { return c.NodesReady(ctx, 1+*minions) })
	if err != nil {
		return 1, err
	}
	fmt.Printf("%d nodes are Ready after %s\n", 1+*minions, time.Since(start).Round(100*time.Millisecond))
	config, err := c.Kubeconfig()
	if err != nil {
		return 1, err
	}
	s := suite.Suite{Programs: c.Programs(), Kubeconfig: config, Out: given.Out, Procs: *procs, Seed: *seed, Focus: *focus}
	if s.Seed == 0 {
		s.Seed = 1 + rand.Int64N(1_000_000)
	}
	if !*all {
		s.Budget = *budget
	}
	if found, err = s.Run(ctx); err == nil && found.Failed() {
		code = 1
	}
	return code, err
}
