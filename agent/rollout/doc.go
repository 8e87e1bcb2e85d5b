/*
Package rollout brings publications to a cluster's nodes, and keeps a bad one from harming more than the first node of a kind.
docs/explanations/rollouts.md describes the behaviour for operators. This page describes the protocol.

# Parts

A server is a node with an API server or etcd. Any other node is a worker. A kind is a role, a pool and an architecture.

	worker:  Follower ── report ──> Reporter ── Node's annotations ──> the leading master's Decider
	server:  Follower ── report ──> its own Decider
	Decider: record + reports ── Decide ──> next record, by compare-and-swap; an answer for each request

Each package has one owner, and imports only packages from the rows below it.

	rollout, nextboot         the Coordinator, which connects all parts to the agent; the rehearsal of this node's next boot
	follower, worker          a node's side: its boot, its trials and its way back; a worker's reports
	masters, restartlock      the servers' side: gathering reports, draining and answering Nodes; one restart at a time
	decision, choice          the pure decisions: the next record; the publication that a node boots
	memory, watch, annotation a node's state on its disk; its health over time; the annotations of a worker's Node
	record                    the record in the store, and the messages

Package storecheck checks that the store can boot a new node.
Package downgrade checks that the masters can go back one minor version of Kubernetes (docs/decisions/025).
Package simulation tests whole clusters.

The Follower changes one machine, and saves its memory before each change. Every server calls Decide, so servers need neither an elected
leader nor an API server to take a correction. Only the master that manages the Nodes knows the workers; the other servers leave the
workers' part of the record alone. A worker that cannot reach an API server reports through the store.

A report is a state, not an event. It may be lost, repeated or late, and the next report corrects that. A node asks for a turn by adding
a request to its report, and ends the turn by removing the request.

# A node's states

	boot ──> kept ── turn ──> trying ── healthy ──> passed ── stable, and an hour is over ──> kept
	                            │                     │
	                            └──> returning <──────┘
	                                     └── healthy ──> returned

A pass ends the turn, and says only that nothing has broken. While its proof is pending, the node names the publication in
NodeReport.Unproved. Afterwards it vouches for the publication in NodeReport.Runs. A publication that changes nothing on the node replaces
the running publication, in the same state. A new trial turns a passed trial into a memory.Step, so the node can go back several times.

# A kind's states

The newest publication is the candidate. Servers take it one at a time. Once they have proved it, Record.Cleared is set, and workers
follow in waves. KindEntry.Stable, which new nodes boot, moves forward when the kind's nodes run a publication and one vouches for it. It moves
back when nodes have left it and recovered. Role.Stable never moves back, because add-ons follow it and would lose objects.

# Rules of evidence

 1. A probe passes, fails, or is unknown. Only a pass promotes, and only a failure refuses (watch). A node that is cut off in its turn
    cannot tell the publication from an outage. It goes back, and refuses only if that happens again after it was healthy.
    A trial that has failed for watch.BlameAfter ends without a refusal once a later publication may correct it
    (follower/trial_correction.go).
 2. A pass means that new work has succeeded: a new pod, and each component that the publication changes (follower/proof.go). A probe
    that could not run before the turn is excused. A probe that ran before and cannot run now is unknown for as long as that lasts
    (follower/probes.go).
 3. Proof belongs to a kind (decision/stable.go, decision/wave.go). EC2 overrides what a node claims about its kind
    (masters/nodes.go).
 4. A boot with anything but the stable publication is a trial (follower/boot.go). No fallback takes a publication that is
    held, or that cannot be undone (choice, follower/boot_fallback.go).
 5. A failed boot is evidence once another publication has booted. A server's failed boot binds all servers, and a worker's
    binds only that worker (decision/refusals.go).
 6. The way back lasts for record.WayBackFor, whatever becomes stable meanwhile (follower/wayback.go). It never leads across a
    change of where the API server keeps its objects, or with which keys: the data comes first.
 7. No node holds the others up for ever (decision/members.go, decision/stuck.go), and each wait has a reason
    (decision/progress.go).
 8. A fault of the machine or of its agent refuses nothing, unless it returns with the publication (follower/machinefault.go).
    A failed turn is repeated only after a growing pause.

# Why they hold

One node of a kind is harmed, because a kind without proof has room for one turn. Turns are in the record before any node hears of them,
and a node that goes back keeps its turn until its refusal is reported with it. A crash changes nothing, because the memory has the trial.

Servers keep their quorum even if the record is wrong, because each also takes the lock in the store and checks etcd (restartlock,
safety.go).

A worker that lies cannot touch the servers: it cannot write the record, and its refusal binds only its role. Outside its turn it needs a
second worker that says the same. It can vouch falsely for its own kind, whose other nodes then
find the fault themselves and go back.

# To add a rule

Add its invariant to simulation/evidence_test.go, and see the simulation fail. Then add the rule, and a row in simulation/rules_test.go
that takes it out.
*/
package rollout
