/*
Package rollout brings publications to a cluster's nodes, and keeps a bad one from harming more than the first node of a kind.
docs/explanations/rollouts.md describes the behaviour for operators. This page describes the protocol.

# Parts

A server is a node with an API server or etcd. Any other node is a worker. A [Kind] is a role, a pool and an architecture.

	worker:  Follower ── Report ──> Worker ── Node's annotations ──> the leading master's Keeper
	server:  Follower ── Report ──> its own Keeper
	Keeper:  Record + Reports ── Decide ──> next Record, by compare-and-swap; an Answer for each Request

The [Follower] changes one machine, and saves its [Memory] before each change. [Decide] is a pure function. Every server calls it, so
servers need neither an elected leader nor an API server to take a correction. Only the master that manages the Nodes knows the workers;
the other servers leave their part of the [Record] alone. A [Worker] that cannot reach an API server reports through the store. The
[Coordinator] connects these parts to the agent. Package storecheck checks that the store can boot a new node, package nextboot that
this node can boot again, and package sysctl restores kernel settings on the way back.

A [Report] is a state, not an event. It may be lost, repeated or late, and the next one puts that right. A node asks for a turn by adding
a [Request], and ends the turn by removing it.

# A node's states

	boot ──> kept ── turn ──> trying ── healthy ──> passed ── stable, and an hour is over ──> kept
	                            │                     │
	                            └──> returning <──────┘
	                                     └── healthy ──> returned

Passing ends the turn. It says only that nothing has broken. The node vouches for the publication, in Report.Runs, when it has no [Doubt]
left; until then it names it in Report.Unproved. A publication that changes nothing on the node takes the place of the one that it runs,
in the same state. A new trial turns a passed one into a [Step], so the node can go back several times.

# A kind's states

The newest publication is the candidate. Servers take it one at a time. Once they have proved it the record is cleared, and workers follow
in waves. Standing.Stable, which new nodes boot, moves forward when the kind's nodes run a publication and one vouches for it. It moves
back when nodes have left it and recovered. Role.Stable never moves back, because add-ons follow it and would lose objects.

# Rules of evidence

 1. A probe passes, fails, or is unknown. Only a pass promotes, and only a failure refuses (watch.go). A node that is cut off in its turn
    cannot tell the publication from an outage. It goes back, and refuses only if that happens again after it was healthy.
    A trial that has failed for blameAfter ends without a verdict once a later publication may correct it (correction.go).
 2. A pass means that new work has succeeded: a new pod, and each component that the publication changes (doubt.go). A probe that could
    not run before the turn is excused. One that ran before and cannot run now is unknown for as long as that lasts (skips.go).
 3. Proof belongs to a kind (stable.go, wave.go). EC2 overrides what a node claims about its kind (leader.go).
 4. A boot with anything but the stable publication is a trial (boot.go). No fallback takes what is held, or what cannot be undone
    (choose.go, fallback.go).
 5. A failed boot is evidence once another publication has booted. A server's binds all servers, and a worker's only itself (refusals.go).
 6. The way back lasts for wayBackFor, whatever becomes stable meanwhile (wayback.go). It never leads across a change of where the
    API server keeps its objects, or with which keys: the data comes first.
 7. No node holds the others up for ever (members.go, stuck.go), and each wait has a reason (progress.go).
 8. A fault of the machine or of its agent refuses nothing, unless it returns with the publication (blame.go). A failed turn is repeated
    only after a growing [Pause].

# Why they hold

One node of a kind is harmed, because a kind without proof has room for one turn. Turns are in the record before any node hears of them,
and a node that goes back keeps its turn until its refusal is reported with it. A crash changes nothing, since Memory has the trial.

Servers keep their quorum even if the record is wrong, because each also takes the lock in the store and checks etcd (lock.go, safety.go).

A worker that lies cannot touch the servers: it cannot write the record, and its refusal binds only its role. Outside its turn it needs a
second witness. It can vouch falsely for its own kind, whose other nodes then find the fault themselves and go back.

# To add a rule

Add its invariant to sim_evidence_test.go, and see the simulation fail. Then add the rule, and a row in sim_rules_test.go that takes it out.
*/
package rollout
