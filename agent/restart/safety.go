package restart

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
)

// checkRestart returns an error if the cluster cannot tolerate a restart of this node's API server and etcd members now. This stops a
// setting that breaks them at the first node.
func (r *Coordinator) checkRestart(ctx context.Context, n *node.Node) error {
	if err := r.checkRollout(ctx, n); err != nil {
		return err
	}
	return r.checkQuorum(ctx, n)
}

// checkQuorum returns an error if stopping this node's etcd members would cost a cluster its quorum.
func (r *Coordinator) checkQuorum(ctx context.Context, n *node.Node) error {
	for _, member := range n.Want.Etcd {
		if etcd.Healthy(ctx, member) != nil {
			continue // there is nothing to lose here
		}
		record, err := n.Reconciler.Lineage(ctx, member.Name)
		if err != nil {
			return err
		}
		if record == nil || record.State != etcd.Running {
			continue
		}
		voters := 0
		for _, m := range record.Members {
			if !m.Learner {
				voters++
			}
		}
		if voters == 1 {
			continue
		}
		healthy, err := r.healthyMembers(ctx, n, member, voterEndpoints(record, n.Facts.Instance.ID))
		if err != nil {
			return err
		}
		if !canRestartVoter(voters, healthy) {
			return fmt.Errorf("etcd %s: %d of the %d other members are healthy, so restarting this one would lose quorum", member.Name, healthy, voters-1)
		}
	}
	return nil
}

// markTTL is how long a failed restart blocks other nodes. The mark of a replaced node is removed sooner.
const markTTL = 24 * time.Hour

// checkRollout returns an error if the rollout is halted: a master has been unhealthy since its restart, or the edition was refused. An
// unhealthy master is exempt, because it has nothing to lose and the change may fix it.
func (r *Coordinator) checkRollout(ctx context.Context, n *node.Node) error {
	if r.Healthy(ctx, n) != nil {
		return nil
	}
	record, err := rollout.Read(ctx, n.Records)
	if err != nil && !aws.Denied(err) { // without read permission, rely on the quorum check alone
		return err
	}
	own := n.Facts.Instance.ID
	if record.Servers[own].Restarting != "" { // left by an agent that exited during the restart
		if err := r.mark(ctx, n, ""); err != nil {
			return err
		}
	}
	if why := record.Refused[Edition(n.Objects)]; why != "" && forPublished(n) {
		r.holdBack(ctx, n, why)
		return fmt.Errorf("%w: %s", ErrQueued, why)
	}
	for _, id := range slices.Sorted(maps.Keys(record.Servers)) {
		if s := record.Servers[id]; id != own && s.Restarting != "" && time.Since(s.Seen) < markTTL {
			return fmt.Errorf("%s has restarted %s and is not healthy yet: if this persists, fix it, revert the change, or terminate it", id, s.Restarting)
		}
	}
	return nil
}

func (r *Coordinator) healthyMembers(ctx context.Context, n *node.Node, member plan.Etcd, others []peers.Endpoint) (int, error) {
	if len(others) == 0 {
		return 0, nil
	}
	client, err := r.Members.Dial(ctx, n.Inputs, member, others)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	return client.CountHealthy(ctx), nil
}

// canRestartVoter reports whether a voter may restart, given the number of other healthy voters. It may if a quorum remains, if there is none
// anyway, or if all others are healthy and waiting would not help.
func canRestartVoter(voters, others int) bool {
	quorum := voters/2 + 1
	return others >= quorum || others+1 < quorum || others == voters-1
}
