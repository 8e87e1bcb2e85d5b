package follower

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/record"
)

// Machine is the node that a Follower changes. The Follower calls one method at a time.
type Machine interface {
	// Prepare loads, plans and fetches a publication, and changes nothing that runs.
	Prepare(ctx context.Context, id string) (Change, error)
	// Apply makes the machine run a publication. back is set when it returns to one. ErrRestart is not a failure.
	Apply(ctx context.Context, id string, back bool) error
	// Check returns the components that do not work now.
	Check(ctx context.Context) []readiness.Failure
}

// Cluster is the Follower's connection to the other nodes.
type Cluster interface {
	// Look reads the store. If the newest publication's ID equals unless, Look leaves the record out.
	Look(ctx context.Context, unless string) (record.View, error)
	// Report passes the report on, unless it is unchanged, and returns the answer to its request.
	Report(ctx context.Context, r record.NodeReport, v record.View) record.Answer
	// Lock keeps other servers from restarting until unlock is called. It fails if etcd cannot spare this node, unless the change
	// spares etcd.
	Lock(ctx context.Context, what string, sparesEtcd bool) (unlock func(), err error)
	// Settle records what the node runs now, and prunes all publications but those in keep. It is called until it succeeds.
	Settle(ctx context.Context, keep ...string) error
}

// Change is what a publication would do on a node.
type Change struct {
	What       string         // for people; "" if it changes nothing
	Drain      bool           // see Request
	Ahead      bool           // see Request
	Touches    []string       // the components that it changes, as readiness.Failure names them
	MovesData  bool           // it changes versions.StorageOf, so the node does not go back after a pass
	SparesEtcd bool           // it leaves etcd and the machine alone, so it needs no spare member
	Rollout    config.Rollout // its settings for this node
	Limit      time.Duration  // how long a component may fail

	// Reach returns the AWS services that the publication needs, and that answer the node as it is now. It may be nil.
	Reach func(context.Context) []string
}

var (
	// ErrRestart means that the agent must start again, with the publication that Choose then returns.
	ErrRestart = errors.New("the agent restarts with another publication")
	// ErrUnchanged is part of an error of Machine.Apply if nothing that runs was touched.
	ErrUnchanged = errors.New("nothing was restarted")
)
