package labtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"rekindle/agent/status"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
	"rekindle/test/storm/witness/wait"
)

// Cluster is a cluster of simulated nodes: a store, and the region in which its nodes run. A suite embeds it and adds its own checks.
// Its methods end the current step on an error.
type Cluster struct {
	*region.Region
	Prepared
	T     *testing.T // the current step
	Place string     // the store, as s3://bucket/prefix
}

// Open starts a region with one cluster that has no nodes yet. The region ends with the test, and a failed test prints the agents' log
// lines that have one of the words. o.Dir is required, and o.Binary replaces the prepared agent.
func (p Prepared) Open(t *testing.T, place string, o region.Options, words ...string) *Cluster {
	t.Helper()
	r, err := p.StartRegion(context.WithoutCancel(t.Context()), o)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if t.Failed() && len(words) > 0 {
			TellLogs(t, o.Dir, words...)
		}
		if err := errors.Join(r.Close(), r.Err()); err != nil {
			t.Error(err)
		}
	})
	return p.In(t, r, place)
}

// In adds a cluster without nodes to a region. Its store is empty, unless there is a mirror: then it has that publication's manifest.
func (p Prepared) In(t *testing.T, r *region.Region, place string) *Cluster {
	t.Helper()
	c := &Cluster{Region: r, Prepared: p, T: t, Place: place}
	c.Must(r.CreateStore(t.Context(), place))
	if p.Mirror == "" {
		return c
	}

	for _, name := range []string{"manifest.json", "cluster.yaml"} {
		data, err := os.ReadFile(filepath.Join(p.Mirror, name))
		c.Must(err)
		c.PutObject(t.Context(), name, data)
	}
	return c
}

// Must ends the current step if err is not nil.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// Step runs a subtest on the cluster. Later steps depend on it, so a failure ends the test.
func (c *Cluster) Step(name string, step func(t *testing.T)) {
	c.T.Helper()
	Step(&c.T, name, step)
}

// Await polls ask until it returns nil. If ctx ends first, it fails with the last error.
func (c *Cluster) Await(ctx context.Context, what string, ask func() error) {
	c.T.Helper()
	wait.Must(ctx, c.T, what, ask)
}

// UserData returns user data that names the store and any mirror, with more appended.
func (c *Cluster) UserData(more string) []byte {
	if c.Mirror != "" {
		more = fmt.Sprintf("mirrors: [dir://%s]\n%s", c.Mirror, more)
	}
	return fmt.Appendf(nil, "store: %s\n%s", c.Place, more)
}

// End terminates nodes, all at once. Their groups replace them.
func (c *Cluster) End(nodes ...*node.Node) {
	c.T.Helper()
	_, err := c.TerminateAll(node.IDs(nodes))
	c.Must(err)
}

// Etcd returns the named etcd cluster: main or events.
func (c *Cluster) Etcd(name string) *keyspace.Cluster {
	return &keyspace.Cluster{Region: c.Region, Store: c.Place, Name: name}
}

// PutObject writes an object of the store as its administrator.
func (c *Cluster) PutObject(ctx context.Context, path string, data []byte) {
	c.T.Helper()
	c.Must(c.WriteStore(ctx, c.Place, path, data))
}

// AreReady returns an error unless the running agent of each node says that it is ready.
func AreReady(nodes []*node.Node) error {
	var errs []error
	for _, n := range nodes {
		s, err := n.Status()
		if err == nil && (s.State != status.StateReady || s.Agent.PID != n.PID()) {
			err = fmt.Errorf("%s is %s: %s", n.ID, s.State, s.Message)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
