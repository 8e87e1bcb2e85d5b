package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/test/bench"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/region"
	"rekindle/test/lab/sharedapi"
)

const (
	labStore   = "s3://rekindle-bench/agents"
	labMinions = 3
	// afterglow lets all nodes hear that a publication is stable, and read the record once more.
	afterglow = 15 * time.Second
)

// countAgents rolls a change out to real agents on simulated nodes, and prints all their requests to S3 meanwhile.
func countAgents(ctx context.Context, dir, binary string) (err error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	set, err := binaries.Build(ctx, filepath.Join("..", "out", "lab-bin"), binary, binaries.Default)
	if err != nil {
		return err
	}

	api := sharedapi.Start(zones[0])
	defer api.Close()
	r, err := region.Start(ctx, region.Options{
		Dir: filepath.Join(dir, "lab"), Name: "cn-north-1", Cluster: "demo", Binary: set.Rekindle, Standin: set.Standin, Bake: api.Bake,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()

	assets := filepath.Join(dir, "assets")
	if err := errors.Join(demo.Assets(ctx, assets, dir, set, demo.Roles, ""), r.CreateStore(ctx, labStore)); err != nil {
		return err
	}
	if err := bootAgents(ctx, r, assets); err != nil {
		return err
	}

	r.S3.ResetRequests()
	began := time.Now()
	if err := changeKubelets(ctx, r, assets); err != nil {
		return err
	}
	bench.Print("agents_counted_for", time.Since(began).Minutes(), "min")
	printRequests(r, "master")
	printRequests(r, "minion")
	return nil
}

func bootAgents(ctx context.Context, r *region.Region, assets string) error {
	if err := r.Publish(ctx, assets, labStore, os.Stderr); err != nil {
		return err
	}
	userData := []byte("store: " + labStore + "\n")
	err := errors.Join(r.Group("master", region.MasterProfile, masterCount, userData), r.Group("minion", region.NodeProfile, labMinions, userData))
	if err != nil {
		return err
	}
	return awaitStable(ctx, r, 1)
}

func changeKubelets(ctx context.Context, r *region.Region, assets string) error {
	file, err := os.OpenFile(filepath.Join(assets, "cluster.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString("kubelet: {config: {maxPods: 57}}\n")
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}

	if err := r.Publish(ctx, assets, labStore, os.Stderr); err != nil {
		return err
	}
	return awaitStable(ctx, r, 2)
}

// awaitStable waits until the record lists so many publications, and all nodes run the last one.
func awaitStable(ctx context.Context, r *region.Region, publications int) error {
	records, err := r.Store(labStore)
	if err != nil {
		return err
	}

	var rollouts record.Record
	for began := time.Now(); len(rollouts.Publications) < publications || !isStable(rollouts, labMinions); {
		if !pass(ctx, time.Second) || time.Since(began) > stableTarget {
			return fmt.Errorf("publication %d has not become stable: %+v", publications, rollouts.Roles)
		}
		rollouts, err = record.Read(ctx, records)
		if err != nil {
			return err
		}
	}
	pass(ctx, afterglow)
	return ctx.Err()
}

// printRequests prints the requests of a role's average node, by subject and in all.
func printRequests(r *region.Region, role string) {
	nodes, counts, total := r.Members(role), map[string]float64{}, 0.0
	for _, n := range nodes {
		for _, request := range r.S3Requests(n.ID) {
			counts[subject(request)]++
			total++
		}
	}

	for _, name := range slices.Sorted(maps.Keys(counts)) {
		bench.Print("agents_"+role+"_"+name, counts[name]/float64(len(nodes)), "requests")
	}
	bench.Print("agents_"+role+"_total", total/float64(len(nodes)), "requests")
}

// subject returns a word for what a request concerns.
func subject(r s3.Request) string {
	for _, word := range []string{"manifest", "objects", "rollout", "running", "lineage", "deltas", "backups", "pki"} {
		if strings.Contains(r.Path+r.Query, word) {
			return word
		}
	}
	return "other"
}
