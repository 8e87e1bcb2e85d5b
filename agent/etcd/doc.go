/*
Package etcd decides which etcd data is authoritative, and reconciles this node's member with it. docs/reference/lineage.md has the
protocol's rules by number, and test/model checks them. This page says how the code carries them out.

# Parts

	observe ── Facts ──> Decide ── Action ──> one step ──> observe ...

The [Lineage] is one record in the store, which changes only by compare-and-swap. [Decide] is a pure function: the first [Rule] of its
table that applies gives the [Action]. A fact that costs a request is gathered only when a rule asks for it. The [Reconciler] takes one
step and observes again, until it can return etcd's configuration file. What must survive a crash is in the record or on the
disk; [Memory] has the rest.

The packages below it:
  - member is the agent's service, and connects the others to the node
  - peers talks to running members, and datadir looks at a stopped one
  - maintenance runs on every member, and does most on the leader: backup takes snapshots, delta stores the writes between them,
    and history keeps those for days
  - restore builds a data directory from a backup, and boltpages checks a database before it is opened

# The record's states

	no record, and no trace of one ──> creating ───┐
	running, all members gone ───────> restoring ──┼── the first member is healthy ──> running
	running, quorum lost ────────────> rescuing ───┘

Only the record's holder may start that first member. A restore, a rescue, and a take-over from a holder that is gone each begin a new
generation. In the state running, members join and leave by one [Change] at a time.

# The rules, in their order

Later rules assume that no earlier one applies. The files are named rules_*.go.

  - store, record, move: the record belongs to another store, cannot be read, is absent, is not that of the data, or admits no master
  - data: etcd runs, a rescue was interrupted, or the data is of an older generation
  - member: the data is sound. Its member starts or rescues the cluster, or the data is set aside
  - join_restore: there is no data. The node joins, or restores a backup if all members are gone
  - events: where these would stop for want of a record or a backup, the etcd for events begins empty

# Invariants

 1. The record has every voter. A member is written into it before etcd adds it, and taken out after etcd has removed it.
 2. A member is gone only if EC2, the member itself or the operator says so. Silence proves nothing.
 3. An unknown record is not an absent one. Without the record a member may start only the data that last ran on its instance.
 4. The reconciler sets data aside, and deletes none.
 5. A member stops when it reads a newer generation (watch.go).

# Why the cluster does not fork

A cluster acknowledges writes only while a majority of its voters runs. A new generation needs a compare-and-swap of a record that has all
voters (1), and that so many are gone or have recorded their stop (2) that the rest are no majority. A member that comes back needs a
compare-and-swap of the same record, so only one of the two succeeds. Each generation has its own cluster token, so members of two never
merge. In any other state the reconciler waits or stops.

# To add a rule

Change docs/reference/lineage.md, test/model and the table together. Add a case to decide_test.go, and run `make golden` and
`make test-crashes`.
*/
package etcd
