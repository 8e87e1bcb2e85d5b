// Command cold boots a master and a minion of the real Kubernetes from block devices that load their blocks on first use, as EBS does.
// It compares boots with and without reading ahead, also from a volume whose blocks are loaded. It needs root, FUSE and loop devices.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"rekindle/agent/host/readahead"
	"rekindle/test/bench"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

var (
	given = cluster.AddFlags("bench-cold")
	runs  = flag.Int("runs", 3, "boots of each kind")
	// AWS publishes neither figure. With this latency one reader gets the 5 MiB/s of github-aws-runners/terraform-aws-github-runner#5165.
	firstRead = flag.Duration("first-read", 100*time.Millisecond, "how long a block of 512 KiB takes to load")
	overlap   = flag.Int("overlap", 16, "how many blocks load at a time")
	once      = flag.Bool("once", false, "only boot once from cold volumes, with reading ahead, for the journals in out/bench-cold")
	serve     = flag.String("serve", "", "internal: serve a volume in this directory, beside the snapshot")
)

const bootLimit = 10 * time.Minute

func main() {
	flag.Parse()
	code, err := run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cold:", err)
		code = 1
	}
	os.Exit(code)
}

func run() (code int, err error) {
	if *runs < 1 || *overlap < 1 {
		return 1, errors.New("--runs and --overlap must be at least 1")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *serve != "" {
		return 0, serveVolume(filepath.Join(*serve, "../snapshot"), filepath.Join(*serve, "served"), *firstRead, *overlap)
	}

	o, err := given.Options()
	if err != nil {
		return 1, err
	}
	o.Prefixes = 1
	if o.Dir == "" {
		return cluster.Begin(ctx, o)
	}

	if err := errors.Join(region.Enter(), makeSnapshot(ctx, o)); err != nil {
		return 1, err
	}
	if *once {
		took, err := boot(ctx, o, *firstRead, true)
		bench.Print("cold_master_seconds_with", took.master.Seconds(), "s")
		bench.Print("cold_minion_seconds_with", took.minion.Seconds(), "s")
		return 0, err
	}
	if err := compare(ctx, o, "cold", *firstRead); err != nil {
		return 1, err
	}
	return 0, compare(ctx, o, "warm", 0)
}

// times are those from a launch until the Node is Ready.
type times struct{ master, minion time.Duration }

// compare boots with and without reading ahead in turns, and prints the medians.
func compare(ctx context.Context, o cluster.Options, kind string, firstRead time.Duration) error {
	took := map[bool][]times{}
	for range *runs {
		for _, ahead := range []bool{true, false} {
			t, err := boot(ctx, o, firstRead, ahead)
			if err != nil {
				return fmt.Errorf("%s boot: %w", kind, err)
			}
			fmt.Fprintf(os.Stderr, "%s, reading ahead %t: master %.1f s, minion %.1f s\n", kind, ahead, t.master.Seconds(), t.minion.Seconds())
			took[ahead] = append(took[ahead], t)
		}
	}

	for role, of := range map[string]func(times) float64{
		"master": func(t times) float64 { return t.master.Seconds() },
		"minion": func(t times) float64 { return t.minion.Seconds() },
	} {
		without, with := bench.Median(took[false], of), bench.Median(took[true], of)
		bench.Print(kind+"_"+role+"_seconds_without", without, "s")
		bench.Print(kind+"_"+role+"_seconds_with", with, "s")
		bench.Print(kind+"_"+role+"_ratio", with/without, "x")
	}
	return nil
}

// boot launches a cluster's first master and then a minion, each from a volume of its own.
func boot(ctx context.Context, o cluster.Options, firstRead time.Duration, ahead bool) (took times, err error) {
	roots := make(chan string, 2)
	for _, role := range []string{"master", "minion"} {
		root, detach, attachErr := attach(ctx, o.Dir, role, firstRead)
		if attachErr != nil {
			return took, attachErr
		}
		defer func() { err = errors.Join(err, detach()) }()
		roots <- root
	}

	o.Bare = true // the volume has containerd's store
	o.Machine = func(m *nspawn.Options) error {
		m.Base = <-roots
		m.Containers = filepath.Join(m.Base, "var/lib/containerd")
		if !ahead {
			m.Files["/etc/systemd/system/"+readahead.Unit] = "" // an empty unit is masked
		}
		return nil
	}
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return took, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	booting, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	launch := func(role, profile string, nodes int) (time.Duration, error) {
		start := time.Now()
		if err := c.Group(role, profile, 1); err != nil {
			return 0, err
		}
		err := c.Await(booting, "the Node of the "+role, func(ctx context.Context) error { return c.NodesReady(ctx, nodes) })
		return time.Since(start), err
	}
	if took.master, err = launch("master", lab.MasterProfile, 1); err == nil {
		took.minion, err = launch("minion", lab.NodeProfile, 2)
	}

	for _, m := range c.Machines() {
		logs := filepath.Join(given.Out, fmt.Sprintf("first-read-%s-ahead-%t", firstRead, ahead))
		err = errors.Join(err, m.Save(context.WithoutCancel(ctx), logs))
	}
	return took, err
}
