// Command kubernetes boots a cluster of the real Kubernetes on this machine and leaves it running until it is interrupted:
//
//	cd test && go run ./machine/kubernetes --masters 1 --minions 2
//
// `make cluster` runs it in the background. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

var (
	given   = cluster.AddFlags("cluster")
	masters = flag.Int("masters", 1, "how many")
	minions = flag.Int("minions", 2, "how many")
	control = flag.Bool("cloud-controller", false, "with the AWS cloud controller manager, which makes load balancers of Services")
	prefix  = flag.Int("prefixes", 0, "of 16 addresses of the VPC for the pods of each node; without any they have those of an overlay network")
	delays  = flag.Float64("delays", 0, "let EC2 take its time: 1 is as slow as AWS, and 0.1 ten times as fast")
	replace = flag.Bool("replace", false, "as with the module's replace_unhealthy_nodes")
	addons  = flag.String("with", "", "add-ons that out/cluster/desk rekindle mirror can get, as for rekindle init --with")
	runs    = flag.Int("bench", 0, "measure so many clusters instead, and print medians")
	pulls   = flag.Bool("images", false, "with --bench: measure the store's registry")
	pullMiB = flag.Int64("image-mib", 1024, "with --images: the size of the image that is pulled")
)

// bootLimit is how long a cluster may take from the launch until all its nodes are Ready.
const bootLimit = 5 * time.Minute

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	code, err := run(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "kubernetes:", err)
		code = 1
	}
	os.Exit(code)
}

func run(ctx context.Context) (code int, err error) {
	o, err := given.Options()
	if err != nil {
		return 1, err
	}
	o.CloudController, o.Prefixes = *control, *prefix
	o.Addons = strings.FieldsFunc(*addons, func(r rune) bool { return r == ',' })
	if *delays < 0 {
		return 1, errors.New("--delays is negative: write a factor such as 0.1")
	}
	o.Groups.Delays, o.Groups.Replace = *delays, *replace
	o.Kubeadm = *runs > 0 && !*pulls
	if o.Dir == "" {
		return cluster.Begin(ctx, o)
	}
	return 0, live(ctx, o)
}

// live runs in the process that hosts the machines.
func live(ctx context.Context, o cluster.Options) (err error) {
	if err := region.Enter(); err != nil {
		return err
	}
	if *runs > 0 && *pulls {
		return benchImages(ctx, o, *runs)
	}
	if *runs > 0 {
		return bench(ctx, o, *runs)
	}
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	fmt.Println("booting the machines")
	start := time.Now()
	if err := c.Launch(*masters, *minions); err != nil {
		return err
	}
	booting, cancel := context.WithTimeout(ctx, bootLimit+o.Groups.CloudDelays().Launch)
	defer cancel()
	err = c.Await(booting, "nodes", func(ctx context.Context) error { return c.NodesReady(ctx, *masters+*minions) })
	if err != nil {
		for _, m := range c.Machines() {
			err = errors.Join(err, m.Save(context.WithoutCancel(ctx), given.Out))
		}
		return err
	}
	fmt.Printf("%d nodes are Ready after %s\n", *masters+*minions, time.Since(start).Round(100*time.Millisecond))
	if err := c.Tools(given.Out); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
