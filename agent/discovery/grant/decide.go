package grant

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/node/peer"
)

// Entitlement is what an instance has a right to, according to EC2 and its Node. The leading master collects the entitlements.
type Entitlement struct {
	Terminated bool
	Registered time.Time      // when its Node was created
	Addresses  []netip.Addr   // that the Node names and EC2 confirms, best first
	Pods       []netip.Prefix // the Node's spec.podCIDRs
	Prefixes   []netip.Prefix // of its interfaces
}

// Due returns the grants that a master should have issued. entitlements are by instance, and nil on a master that does not lead. claims are the
// peers as gossip reports them, this node among them.
//
// An instance gets the networks that it is entitled to, once it has claimed them: a node with another CNI plugin has podCIDRs too. Anybody
// can forge a claim, so none ever takes a network away.
func (e Evidence) Due(entitlements map[string]Entitlement, claims []peer.Status) (due []Grant) {
	claimed := map[string][]netip.Prefix{}
	for _, g := range e.Grants {
		if !g.Revoked {
			claimed[g.Instance] = append(claimed[g.Instance], g.networks()...)
		}
	}
	for _, p := range claims {
		claimed[p.Instance] = append(claimed[p.Instance], p.Pods...)
	}

	var owners discovery.Owners
	for _, instance := range oldestFirst(entitlements) { // a Node cannot take a network from one that was there before
		entitlement := entitlements[instance]
		if entitlement.Terminated || len(entitlement.Addresses) == 0 {
			continue
		}

		g := Grant{Kind: Network, Instance: instance, Addresses: entitlement.Addresses}
		for _, network := range entitlement.Pods {
			if e.forPods(network) && owners.Take(instance, network) == "" && slices.Contains(claimed[instance], network) {
				g.Pods = append(g.Pods, network)
			}
		}
		for _, network := range entitlement.Prefixes {
			if slices.Contains(claimed[instance], network) {
				g.Prefixes = append(g.Prefixes, network)
			}
		}
		if len(g.networks()) > 0 {
			due = append(due, g)
		}
	}

	return slices.Concat(due, e.etcdNodes(claims, entitlements != nil), e.Revocations(func(instance string) bool { return entitlements[instance].Terminated }))
}

func oldestFirst(entitlements map[string]Entitlement) []string {
	return slices.SortedFunc(maps.Keys(entitlements), func(a, b string) int {
		return cmp.Or(entitlements[a].Registered.Compare(entitlements[b].Registered), cmp.Compare(a, b))
	})
}

// etcdNodes returns grants for the live members of etcd that are no masters, and so cannot sign for themselves. Only the leading master
// renews them: during a rotation, masters with different keys would replace each other's.
func (e Evidence) etcdNodes(claims []peer.Status, leads bool) (due []Grant) {
	settled := map[string]bool{}
	for _, seed := range e.Listed.Masters {
		settled[seed.Instance] = true
	}
	for _, g := range e.Grants {
		if g.Kind == Server && (g.Revoked || g.IsMaster() || !leads) {
			settled[g.Instance] = true
		}
	}

	for _, p := range claims {
		address, listed := e.Listed.Etcd[p.Instance]
		if listed && p.IsLive() && p.API == "" && !settled[p.Instance] {
			due = append(due, Grant{Kind: Server, Instance: p.Instance, Addresses: []netip.Addr{address}, Etcd: true})
		}
	}
	return due
}

// Revocations returns what ends the grants of terminated instances.
func (e Evidence) Revocations(terminated func(instance string) bool) (due []Grant) {
	for _, g := range e.Grants {
		if !g.Revoked && terminated(g.Instance) {
			due = append(due, Grant{Kind: g.Kind, Instance: g.Instance, Addresses: g.Addresses, Revoked: true})
		}
	}
	return due
}
