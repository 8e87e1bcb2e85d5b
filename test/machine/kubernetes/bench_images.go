package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	measure "rekindle/test/bench"
	"rekindle/test/fake/s3"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

const (
	storedImages = 200
	s3Latency    = 30 * time.Millisecond
)

// imageBench is a cluster of one master and one minion.
type imageBench struct {
	*cluster.Cluster
	options cluster.Options
	runs    int
	minion  *region.Machine
}

// benchImages measures what the store's images cost a launch, and compares a pull with one from Debian's docker-registry.
func benchImages(ctx context.Context, o cluster.Options, runs int) (err error) {
	if _, err := os.Stat(peerProgram); err != nil {
		return fmt.Errorf("%w: run make deps-release", err)
	}
	o.Prefixes, o.Config = 1, "images: {onDemand: true}\n"
	o.Machine = func(m *nspawn.Options) error {
		m.Binds = append(m.Binds, peerProgram)
		return nil
	}
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, time.Hour)
	defer cancel()

	b := &imageBench{Cluster: c, options: o, runs: runs}
	c.S3.Faults().Add(s3.Fault{Do: s3.Latency(s3Latency)})
	if err := errors.Join(c.Group("master", lab.MasterProfile, 1), c.Group("minion", lab.NodeProfile, 1), b.awaitMinion(ctx)); err != nil {
		return err
	}
	if err := errors.Join(b.comparePulls(ctx), os.RemoveAll(filepath.Join(c.Assets, "images/registry"))); err != nil {
		return err
	}
	return b.compareLaunches(ctx)
}

// awaitMinion waits until a new minion's Node is Ready.
func (b *imageBench) awaitMinion(ctx context.Context) error {
	return b.Await(ctx, "a new minion", func(ctx context.Context) error {
		id, err := readyNode(ctx, b.Cluster, "minion")
		for _, m := range b.Machines() {
			if m.ID == id && m != b.minion {
				b.minion = m
				return nil
			}
		}
		return errors.Join(err, errors.New("there is none"))
	})
}

// compareLaunches takes the images out of the directory and puts them back, so that both kinds of run meet the same load.
func (b *imageBench) compareLaunches(ctx context.Context) error {
	for i := range storedImages {
		if err := b.options.AddImage(ctx, fmt.Sprintf("example.com/app-%d:1", i), 1<<20); err != nil {
			return err
		}
	}

	var took [2][]time.Duration
	places := [2]string{filepath.Join(b.Assets, "images/registry"), filepath.Join(b.Assets, ".registry")}
	for i := range 2 * b.runs {
		if err := errors.Join(os.Rename(places[i%2], places[1-i%2]), b.publish(ctx)); err != nil {
			return err
		}
		start := time.Now()
		b.Cloud.Terminate(b.minion.ID)
		if err := b.awaitMinion(ctx); err != nil {
			return err
		}
		took[i%2] = append(took[i%2], time.Since(start))
	}
	printPair("images_ready", "none", took[1], took[0])
	return nil
}

func (b *imageBench) publish(ctx context.Context) error {
	if err := b.Publish(ctx); err != nil {
		return err
	}
	_, err := b.Rollout(ctx, "status", "--wait")
	return err
}

// printPair prints two medians and their ratio.
func printPair(name, peer string, ours, theirs []time.Duration) {
	fmt.Fprintln(os.Stderr, name, ours, peer, theirs)
	a, b := measure.Median(ours, time.Duration.Seconds), measure.Median(theirs, time.Duration.Seconds)
	measure.Print(name+"_seconds", a, "s")
	measure.Print(name+"_seconds_"+peer, b, "s")
	measure.Print(name+"_ratio", a/b, "x")
}
