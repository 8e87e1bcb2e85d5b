// Package etcd is the work of `rekindle etcd`. It has no code of its own:
//   - access opens a cluster's store, and this node's members
//   - admin lists, verifies and adopts
//   - rollback, clone and failover each begin a new generation
//   - snapshot finds another tool's snapshot
package etcd
