package nodecontroller

import (
	"context"
	"net/netip"
	"reflect"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/discovery/grant"
)

// publishEntitlements passes the entitlements on if they have changed.
func (c *Controller) publishEntitlements(entitlements map[string]grant.Entitlement) {
	if c.Entitlements == nil {
		return
	}
	if was, _, _ := c.Entitlements.Get(); !reflect.DeepEqual(was, entitlements) {
		c.Entitlements.Set(entitlements, nil)
	}
}

// entitlements returns what each instance with a Node has a right to. An instance that EC2 has not described has no entitlement yet.
func (c *Controller) entitlements(nodes map[string]*corev1.Node) map[string]grant.Entitlement {
	entitlements := map[string]grant.Entitlement{}
	for name, node := range nodes {
		id := c.EC2.instance(node)
		q := c.queries[id]
		switch {
		case q == nil:
		case q.heir.ID != "" && q.heir.ID != id:
			entitlements[id], entitlements[q.heir.ID] = grant.Entitlement{Terminated: true}, entitlementOf(node, q.heir)
		case q.instance.State.Gone():
			entitlements[id] = grant.Entitlement{Terminated: true}
		case !slices.Contains(q.instance.Names, name): // a kubelet can claim any instance's provider ID
		case supersedes(node, entitlements[id], id):
			entitlements[id] = entitlementOf(node, q.instance)
		}
	}
	return entitlements
}

// findHeir looks for the instance that keeps a Node Ready whose own instance has ended. It has the same address, and so the same name, but
// cannot change the Node's provider ID.
func (c *Controller) findHeir(ctx context.Context, q *instanceQuery) {
	if q.shared == "" || !q.instance.State.Gone() && q.instance.State != "" {
		return
	}
	if heir, err := c.EC2.named(ctx, q.shared); err == nil { // otherwise the next poll tries again
		q.heir = heir
	}
}

// supersedes reports whether a Node replaces the entitlement that its instance has so far. An instance has two Nodes after its name has changed.
func supersedes(node *corev1.Node, so grant.Entitlement, id string) bool {
	created := node.CreationTimestamp.Time
	return created.After(so.Registered) || created.Equal(so.Registered) && node.Name == id
}

// entitlementOf lets the Node choose among the instance's addresses, because it knows its IP families and their order.
func entitlementOf(node *corev1.Node, i Instance) grant.Entitlement {
	t := grant.Entitlement{Registered: node.CreationTimestamp.Time, Prefixes: i.Prefixes}
	for _, a := range node.Status.Addresses {
		address, err := netip.ParseAddr(a.Address)
		if err != nil || a.Type != corev1.NodeInternalIP || !slices.Contains(i.Addresses, address) {
			continue
		}
		if !slices.ContainsFunc(t.Addresses, func(has netip.Addr) bool { return has.Is4() == address.Is4() }) {
			t.Addresses = append(t.Addresses, address)
		}
	}

	for _, text := range node.Spec.PodCIDRs {
		if network, err := netip.ParsePrefix(text); err == nil {
			t.Pods = append(t.Pods, network)
		}
	}
	return t
}

// prefixesOf returns the prefixes of an instance's interfaces, in a stable order.
func prefixesOf(i types.Instance) (all []netip.Prefix) {
	add := func(text *string) {
		if prefix, err := netip.ParsePrefix(aws.ToString(text)); err == nil {
			all = append(all, prefix)
		}
	}
	for _, eni := range i.NetworkInterfaces {
		for _, p := range eni.Ipv4Prefixes {
			add(p.Ipv4Prefix)
		}
		for _, p := range eni.Ipv6Prefixes {
			add(p.Ipv6Prefix)
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return all
}
