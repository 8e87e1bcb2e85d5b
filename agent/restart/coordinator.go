// Package restart coordinates a node's restarts, version changes and rollbacks with the rest of the cluster.
package restart

import (
	"time"

	"rekindle/agent/etcd/member"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/store"
)

// Coordinator handles this node's part in a rollout. It decides which versions may run, waits for the node's turn to restart, and rolls
// back if the node is unhealthy with a new edition.
type Coordinator struct {
	*node.Base
	Members      *member.Members
	resyncedFor  string              // the newest edition that postponed a restart
	apiDownSince time.Time           // when the API server stopped responding; zero while it responds
	turn         store.ObservedLease // the last observation of another node's lock
}

// isServer reports whether the node runs an API server or etcd, and so has an entry in the rollout record.
func isServer(n *node.Node) bool { return n.Runs != (rollout.Server{}) }
