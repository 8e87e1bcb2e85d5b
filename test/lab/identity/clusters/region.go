// Package clusters boots small clusters side by side in one lab region, each with its own store and name. They share one directory mirror
// for assets, so a cluster costs no more than its nodes.
package clusters

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rekindle/test/lab/binaries"
	"rekindle/test/lab/demo"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

// regionName is in the China partition, the project's primary target.
const regionName = "cn-north-1"

// Limit is the timeout for waits. It allows for a busy host.
const Limit = 2 * time.Minute

// Region is a lab region with a populated asset mirror.
type Region struct {
	*region.Region
	Programs binaries.Set

	mirror   string // dir:///path, with the objects of all clusters
	manifest []byte
	launch   sync.Mutex // serializes calls to Cloud.Settle
}

// Start builds the binaries and starts a region in dir. If agent is set, it is used as the prebuilt agent.
func Start(ctx context.Context, dir, agent string, log io.Writer) (*Region, error) {
	set, err := binaries.Build(ctx, filepath.Join(dir, "bin"), agent, binaries.Default)
	if err != nil {
		return nil, err
	}
	assets, mirror := filepath.Join(dir, "assets"), filepath.Join(dir, "mirror")
	if err := demo.Assets(ctx, assets, dir, set, []string{"master", "minion"}, ""); err != nil {
		return nil, err
	}
	r := &Region{Programs: set, mirror: "dir://" + mirror}
	r.Region, err = region.Start(ctx, region.Options{
		Dir: filepath.Join(dir, "lab"), Name: regionName, Binary: set.Rekindle, Standin: set.Standin,
	})
	if err != nil {
		return nil, err
	}
	if err = r.Publish(ctx, assets, r.mirror, log); err == nil {
		r.manifest, err = os.ReadFile(filepath.Join(mirror, "manifest.json"))
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// Cluster creates a cluster with no nodes.
func (r *Region) Cluster(ctx context.Context, t testing.TB, name string) *Cluster {
	t.Helper()
	c := &Cluster{Region: r, Name: name, Bucket: "identity-" + name}
	c.Store = "s3://" + c.Bucket + "/" + prefix
	err := r.CreateStore(ctx, c.Store)
	if err == nil {
		err = r.WriteStore(ctx, c.Store, "manifest.json", r.manifest)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Await polls ask until it succeeds, and fails the test after Limit.
func Await(ctx context.Context, t testing.TB, what string, ask func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	wait.Must(ctx, t, what, ask)
}
