package member

import (
	"context"
	"fmt"
	"slices"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
)

// CheckRemoval returns the instances that run an etcd member, or nil if instance is not one of them. why is empty if etcd can tolerate
// losing it, and the reason otherwise.
func (m Local) CheckRemoval(ctx context.Context, instance string) (members []string, why string, err error) {
	for _, member := range m.settings.Members {
		record, err := m.reconciler.Lineage(ctx, member.Name)
		if err != nil {
			return nil, "", err
		}
		all, others := membersAndPeers(record, instance)
		if all == nil {
			continue
		}
		members = all
		// Clusters have an odd number of voters, so an even number means that one is missing.
		if record.State != etcd.Running || record.Change != nil || len(all) < 3 || len(all)%2 == 0 || len(others) < len(all)-1 {
			return members, "etcd " + member.Name + " needs at least three members, with none missing or joining", nil
		}
		healthy, err := m.healthyMembers(ctx, member, others)
		if err != nil {
			return members, "", err
		}
		if healthy < len(others) {
			return members, fmt.Sprintf("etcd %s: %d of the %d other members are healthy", member.Name, healthy, len(others)), nil
		}
	}
	return members, "", nil
}

// membersAndPeers returns the instances of all members, and the endpoints of the other voters. Both are nil if instance is not a member.
func membersAndPeers(record *etcd.Lineage, instance string) (all []string, others []peers.Endpoint) {
	if record == nil {
		return nil, nil
	}
	for _, m := range record.Members {
		all = append(all, m.Instance)
	}
	if !slices.Contains(all, instance) {
		return nil, nil
	}
	return all, voterEndpoints(record, instance)
}

// voterEndpoints returns the endpoints of the voters that can be probed, except the one on instance.
func voterEndpoints(record *etcd.Lineage, instance string) (others []peers.Endpoint) {
	for _, m := range record.Members {
		if m.Instance != instance && !m.Learner && m.Lost == "" && m.ClientURL != "" && m.Address != "" {
			others = append(others, peers.Endpoint{Name: m.Name, URL: m.ClientURL, Address: m.Address})
		}
	}
	return others
}
