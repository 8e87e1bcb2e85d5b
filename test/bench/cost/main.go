// Command cost counts the S3 requests of an idle cluster, and prices a month of them and of its storage for 3 masters and 100 minions.
//
// The agents and etcd are real, on simulated nodes. A client writes to etcd as the leases of an idle Kubernetes do. A minion's requests do
// not depend on the number of minions, so a few stand for all.
//
// It prints a line for each number, `name value unit`.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"rekindle/internal/sleep"
	"rekindle/test/bench"
	"rekindle/test/bench/simulated"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/lab/sharedapi"
)

const (
	store   = "s3://rekindle-bench/cost"
	masters = 3
	minions = 4
	// settle lets the requests of the boots end before the counting begins.
	settle = 2 * time.Minute
)

func main() { bench.Main("cost", run, nil) }

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("cost", pflag.ExitOnError)
	binary := flags.String("binary", "", "the rekindle binary; default: built from this checkout")
	watch := flags.Duration("watch", 15*time.Minute, "how long requests are counted; deltas are joined, and a full backup is due, every 15m")
	if err := flags.Parse(args); err != nil {
		return err
	}

	api := sharedapi.Start("cn-north-1a")
	defer api.Close()
	return simulated.Run(ctx, simulated.Options{Binary: *binary, Store: store, Bake: api.Bake}, func(r *region.Region) error {
		return measure(ctx, r, *watch)
	})
}

func measure(ctx context.Context, r *region.Region, watch time.Duration) error {
	if err := errors.Join(boot(ctx, r, "master", region.MasterProfile, masters), boot(ctx, r, "minion", region.NodeProfile, minions)); err != nil {
		return err
	}
	if err := idle(ctx, r, settle); err != nil {
		return err
	}

	r.S3.ResetRequests()
	begun := time.Now()
	if err := idle(ctx, r, watch); err != nil {
		return err
	}
	watched := time.Since(begun)
	requests := reportRequests(r, watched)
	storage, err := reportStorage(ctx, r, begun, watched)
	if err == nil {
		bench.Print("cost_total", requests+storage, "USD/month")
	}
	return err
}

// boot launches a group, and returns when its nodes are ready.
func boot(ctx context.Context, r *region.Region, role, profile string, size int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	err := r.Group(role, profile, size, []byte("store: "+store+"\n"))
	if err != nil {
		return err
	}

	members, err := r.AwaitMembers(ctx, role, size)
	if err != nil {
		return err
	}
	return node.AllReady(ctx, members)
}

// idle renews a lease for each priced minion every ten seconds, for a while.
func idle(ctx context.Context, r *region.Region, d time.Duration) error {
	client, err := (&keyspace.Cluster{Region: r, Store: store, Name: "main"}).Dial(r.Members("master")...)
	if err != nil {
		return err
	}
	defer client.Close()

	for n, end := 0, time.Now().Add(d); time.Now().Before(end); n++ {
		lease := strings.Repeat(rand.Text()+rand.Text()+time.Now().String(), 4)
		_, err := client.Put(ctx, fmt.Sprint("/registry/leases/kube-node-lease/", n%pricedMinions), lease)
		if err = errors.Join(err, sleep.About(ctx, 10*time.Second/pricedMinions)); err != nil {
			return err
		}
	}
	return nil
}
