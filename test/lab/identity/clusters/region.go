// Package clusters boots small clusters side by side in one lab region, each with its own store and name. They share one directory mirror
// for assets, so a cluster costs no more than its nodes.
package clusters

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rekindle/test/lab/labtest"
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
	prepared labtest.Prepared
	launch   sync.Mutex // serializes calls to Cloud.Settle
}

// Start builds the binaries and starts a region in dir. If agent is set, it is used as the prebuilt agent.
func Start(ctx context.Context, dir, agent string) (*Region, error) {
	p, err := labtest.Prepare(ctx, dir, agent, "master", "minion")
	if err != nil {
		return nil, err
	}
	r, err := p.StartRegion(ctx, region.Options{Dir: filepath.Join(dir, "lab"), Name: regionName})
	if err != nil {
		return nil, err
	}
	return &Region{Region: r, prepared: p}, nil
}

// Cluster creates a cluster with no nodes.
func (r *Region) Cluster(t *testing.T, name string) *Cluster {
	t.Helper()
	bucket := "identity-" + name
	return &Cluster{Cluster: r.prepared.In(t, r.Region, "s3://"+bucket+"/"+prefix), Name: name, Bucket: bucket, launch: &r.launch}
}

// Await polls ask until it succeeds, and fails the test after Limit.
func Await(ctx context.Context, t testing.TB, what string, ask func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, Limit)
	defer cancel()
	wait.Must(ctx, t, what, ask)
}
