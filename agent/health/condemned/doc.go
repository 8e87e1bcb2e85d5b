/*
Package condemned speeds up the termination of a machine that no longer answers. A machine is condemned once EC2 or its Auto Scaling
group has decided to terminate it. A silent machine cannot drain, complete its termination hook or shut down, so it would use up all the
time that AWS allows for those steps.

The machine's etcd member and its StatefulSets wait meanwhile, because only `terminated` counts as gone.

Once a machine has been silent to gossip, on its ports and in the store for a while, each state has one step:

	unhealthy in service, and its successor waits ──> the group is asked to terminate it, with proof that its disk may go
	Terminating:Wait                              ──> the agent's own hook is completed
	shutting-down                                 ──> it is terminated without a shutdown

A master that is not ready watches etcd's members, because it may be a member's successor. The leading master watches the silent Nodes.
Several masters may terminate the same instance, which does no harm.

# Invariants

 1. The package condemns nothing. It only speeds up a termination that the group or EC2 has decided. Only the group moves its
    instance to shutting-down, so the operator's hooks, retention policy and suspended processes hold.
 2. A machine that answers anything, or writes to the store, keeps its grace period. A wrong security group blocks the answers,
    but not the writes.
 3. Silence in the store counts only while this master's own writes arrive there, and by the store's clock.
 4. A failed request restarts the count of silence. So does a long pause between two observations or writes.
 5. A server whose agent does not write while it ends is never silent. Only its stop counts.

[watch.see] is the pure decision. The lineage needs none of this for its safety: it trusts only what EC2 says afterwards.
*/
package condemned
