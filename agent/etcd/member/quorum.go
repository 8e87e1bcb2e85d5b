package member

import (
	"context"
	"fmt"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// CheckQuorum returns an error if stopping this node's etcd members would cost a cluster its quorum.
func (m *Members) CheckQuorum(ctx context.Context, n *node.Node) error {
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
		for _, other := range record.Members {
			if !other.Learner {
				voters++
			}
		}
		if voters == 1 {
			continue
		}
		healthy, err := m.healthyMembers(ctx, n, member, voterEndpoints(record, n.Facts.Instance.ID))
		if err != nil {
			return err
		}
		if !canRestartVoter(voters, healthy) {
			return fmt.Errorf("etcd %s: %d of the %d other members are healthy, so restarting this one would lose quorum", member.Name, healthy, voters-1)
		}
	}
	return nil
}

func (m *Members) healthyMembers(ctx context.Context, n *node.Node, member plan.Etcd, others []peers.Endpoint) (int, error) {
	if len(others) == 0 {
		return 0, nil
	}
	client, err := m.Dial(ctx, n.Facts.Instance.PrivateIPv4, member, others)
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
