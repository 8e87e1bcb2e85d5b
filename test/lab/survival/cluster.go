// Package survival destroys masters of a lab cluster and checks that the cluster recovers with its data. It uses the real agent, real etcd
// processes, a real S3 server, and fakes of EC2 and Auto Scaling.
package survival

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/agent/status"
	"rekindle/test/lab/keyspace"
	"rekindle/test/lab/labtest"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

// The store's bucket and prefix.
const (
	bucket = "rekindle-survival"
	prefix = "cluster"
	store  = "s3://" + bucket + "/" + prefix
)

// Shape describes a cluster's initial setup.
type Shape struct {
	Masters int
	Config  string // overrides cluster.yaml
	Zonal   bool   // a group in each zone, instead of Masters
	Role    string // role of the nodes that run etcd; default master
	Long    bool   // the test takes a minute or more, so it starts immediately
	Clock   bool   // etc/clock-offset in a node's root skews its clock, in seconds
	// Before, if set, is called after the store is created and before any node launches.
	Before func(c *Cluster)
	// Bake, if set, modifies a node's root before its first boot.
	Bake func(c *Cluster, root string) error
}

// Cluster is a cluster of masters in a region of its own.
type Cluster struct {
	*labtest.Cluster
	whole  *testing.T
	shape  Shape
	groups []string // Auto Scaling groups that run etcd
	mounts []string
}

func (c *Cluster) bake(root string) error {
	if c.shape.Bake == nil {
		return nil
	}
	return c.shape.Bake(c, root)
}

// launch creates the Auto Scaling groups.
func (c *Cluster) launch() {
	c.T.Helper()
	role := c.shape.Role
	if role == "" {
		role = "master"
	}
	var err error
	if c.shape.Zonal {
		c.groups, err = c.ZonalGroups(role, region.MasterProfile, c.UserData(c.shape.Config))
	} else {
		c.groups = []string{role}
		err = c.Group(role, region.MasterProfile, c.shape.Masters, c.UserData(c.shape.Config))
	}
	if err != nil {
		c.T.Fatal(err)
	}
}

// group returns the masters' Auto Scaling group, in a cluster that has only one.
func (c *Cluster) group() string { return c.groups[0] }

// Masters returns the groups' nodes that have not been terminated.
func (c *Cluster) Masters() []*node.Node {
	var all []*node.Node
	for _, group := range c.groups {
		all = append(all, c.Members(group)...)
	}
	return all
}

// Ready waits until n masters, not counting those in except, are ready.
func (c *Cluster) Ready(ctx context.Context, n int, except ...string) []*node.Node {
	c.T.Helper()
	var nodes []*node.Node
	for _, group := range c.groups {
		found, err := c.AwaitMembers(ctx, group, n/len(c.groups), except...)
		if err != nil {
			c.T.Fatal(err)
		}
		nodes = append(nodes, found...)
	}
	for _, n := range nodes {
		if _, err := n.Ready(ctx); err != nil {
			c.T.Fatalf("%s: %v", n.ID, err)
		}
	}
	return nodes
}

// Converge is like Ready but keeps waiting through failures. Use it after killing agents.
func (c *Cluster) Converge(ctx context.Context, n int) []*node.Node {
	c.T.Helper()
	var nodes []*node.Node
	c.Await(ctx, fmt.Sprintf("%d masters are ready", n), func() error {
		nodes = c.Masters()
		return errors.Join(labtest.AreReady(nodes), atLeast(len(nodes), n))
	})
	return nodes
}

// New waits until a master that is not in before is ready, and returns it.
func (c *Cluster) New(ctx context.Context, before []*node.Node) *node.Node {
	c.T.Helper()
	return c.Ready(ctx, 1, node.IDs(before)...)[0]
}

// Says waits until the agent's status for etcd main satisfies holds.
func (c *Cluster) Says(ctx context.Context, n *node.Node, what string, holds func(s *status.Status, e *status.Etcd) bool) *status.Status {
	c.T.Helper()
	var said *status.Status
	c.Await(ctx, n.ID+" says "+what, func() error {
		s, err := n.Status()
		if err != nil {
			return err
		}
		for i := range s.Etcd {
			if s.Etcd[i].Cluster == "main" && holds(s, &s.Etcd[i]) {
				said = s
				return nil
			}
		}
		return fmt.Errorf("%s %s %s, waits %+v, etcd %+v", s.State, s.Reason, s.Message, s.Waits, s.Etcd)
	})
	return said
}

// row returns a condition for Says that matches the named row of the decision table.
func row(name string) func(*status.Status, *status.Etcd) bool {
	return func(_ *status.Status, e *status.Etcd) bool { return e.Row == name }
}

// Client returns a client for etcd on the given masters, with the credentials of an operator on the first.
func (c *Cluster) Client(of ...*node.Node) *clientv3.Client {
	c.T.Helper()
	return c.closing(c.Etcd("main").Dial(of...))
}

// EventsClient is like Client, for the events cluster.
func (c *Cluster) EventsClient(of *node.Node) *clientv3.Client {
	c.T.Helper()
	return c.closing(c.Etcd("events").Dial(of))
}

// asAPIServer returns a client for etcd on the given nodes, with the certificate of master's API server.
func (c *Cluster) asAPIServer(master *node.Node, of []*node.Node) *clientv3.Client {
	c.T.Helper()
	return c.clientAs(master, keyspace.APIServer, of, nil)
}

// clientAs returns a client for etcd on the given nodes, with a certificate from another node. If set, now is the clock used to verify
// certificates.
func (c *Cluster) clientAs(who *node.Node, name string, of []*node.Node, now func() time.Time) *clientv3.Client {
	c.T.Helper()
	secure, err := keyspace.Identity(who, name)
	if err != nil {
		c.T.Fatal(err)
	}
	secure.Time = now
	return c.closing(c.Etcd("main").DialAs(secure, of...))
}

// closing returns client and closes it when the top-level test ends.
func (c *Cluster) closing(client *clientv3.Client, err error) *clientv3.Client {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
	c.whole.Cleanup(func() { _ = client.Close() })
	return client
}

// Lineage returns the lineage record of main from the store.
func (c *Cluster) Lineage() *etcd.Lineage { return c.LineageOf("main") }

// LineageOf returns the lineage record of the named etcd cluster.
func (c *Cluster) LineageOf(name string) *etcd.Lineage {
	c.T.Helper()
	record, err := c.Etcd(name).Lineage(context.WithoutCancel(c.T.Context()))
	if err != nil {
		c.T.Fatal(err)
	}
	return record
}
