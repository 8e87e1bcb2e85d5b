// Package simulated gives benchmarks a region of simulated nodes.
package simulated

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/region"
)

// Options describes the region.
type Options struct {
	Binary string // the agent; if empty, it is built from this checkout
	Store  string
	Bake   func(root string) error // see region.Options
}

// Run calls measure with a region that has no instances yet, and whose store has the demo's assets. It removes the region afterwards.
func Run(ctx context.Context, o Options, measure func(*region.Region) error) (err error) {
	dir, err := os.MkdirTemp("", "rekindle-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	set, err := binaries.Build(ctx, filepath.Join("..", "out", "lab-bin"), o.Binary, binaries.Default)
	if err != nil {
		return err
	}
	r, err := region.Start(ctx, region.Options{
		Dir: filepath.Join(dir, "lab"), Name: "cn-north-1", Binary: set.Rekindle, Standin: set.Standin, Bake: o.Bake,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()

	assets := filepath.Join(dir, "assets")
	if err := errors.Join(demo.Assets(ctx, assets, dir, set, demo.Roles, ""), r.CreateStore(ctx, o.Store)); err != nil {
		return err
	}
	if err := r.Publish(ctx, assets, o.Store, os.Stderr); err != nil {
		return err
	}
	return measure(r)
}
