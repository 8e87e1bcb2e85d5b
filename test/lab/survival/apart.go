package survival

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"rekindle/test/lab/labtest"
	"rekindle/test/lab/region"
	"rekindle/test/tools/apart"
)

// limit is how long one test may take on a machine that is busy with others.
const limit = 12 * time.Minute

// scratch is where the first process keeps what all tests share. Each runs in a process of its own, and several at once, for they wait
// more than they compute. The process of `go test` builds the programs and publishes them once.
var scratch string

var prepare = sync.OnceValues(func() (labtest.Prepared, error) {
	return labtest.Prepare(context.Background(), scratch, os.Getenv("REKINDLE_BINARY"), roles...)
})

// roles are those of the nodes that have etcd.
var roles = []string{"master", "etcd"}

// These limit how many tests run at once. Long tests mostly wait, and have their own slots so that they start early.
var shortSlots, longSlots = make(chan struct{}, 2), make(chan struct{}, 4)

// slotsFor returns the limit that applies to a test, or nil. A single master that mostly waits costs too little to be queued.
func slotsFor(shape Shape) chan struct{} {
	switch {
	case !shape.Long:
		return shortSlots
	case shape.Masters > 1:
		return longSlots
	}
	return nil
}

// survive runs a test against masters of a cluster of its own, and other tests beside it. ctx ends with the test's limit.
func survive(t *testing.T, shape Shape, test func(ctx context.Context, c *Cluster)) {
	t.Helper()
	if testing.Short() {
		t.Skip("builds and boots nodes")
	}
	if p, ok := apart.Given[labtest.Prepared](t); ok {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		test(ctx, start(t, p, shape))
		return
	}
	t.Parallel()
	ready := prepare
	if shape.Clock {
		ready = movable
	}
	p, err := ready()
	if err != nil {
		t.Fatal(err)
	}
	if slots := slotsFor(shape); slots != nil {
		slots <- struct{}{}
		defer func() { <-slots }()
	}
	apart.Run(t, p, limit, nil)
}

// start makes a region, a store in it, and launches the nodes of a shape.
func start(t *testing.T, p labtest.Prepared, shape Shape) *Cluster {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "lab")
	c := &Cluster{whole: t, shape: shape}
	t.Cleanup(c.unmount) // after the region is closed
	c.Cluster = p.Open(t, store, region.Options{Dir: dir, Bake: c.bake}, "etcd", "lineage", "FAILED")
	if shape.Before != nil {
		shape.Before(c)
	}
	c.launch()
	return c
}
