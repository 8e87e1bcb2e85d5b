package grant

import (
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/node/peer"
)

// maxClockError is how far in the future an unsigned claim may be dated. The later of two claims wins a network.
const maxClockError = 5 * time.Minute

// The lengths of the prefixes that EC2 assigns to an interface.
const (
	prefixBits4 = 28
	prefixBits6 = 80
)

// amazonServices has the metadata service, the resolver and the time service of an IPv6 VPC.
var amazonServices = netip.MustParsePrefix("fd00:ec2::/32")

// forPods reports whether a network lies in the cluster's podCIDRs. Those can grow, and this node may not have had its turn yet.
func (e Evidence) forPods(network netip.Prefix) bool {
	return within(network, e.Pods) || within(network, e.Listed.Networks)
}

// plausible reports whether a network can be some node's pod network. That is all that a node can check without a grant.
func (c *check) plausible(network netip.Prefix, routed bool) bool {
	if !routed {
		return c.forPods(network)
	}

	bits := prefixBits4
	if network.Addr().Is6() {
		bits = prefixBits6
	}
	ofVPC := within(network, c.VPC) || network.Addr().IsPrivate() // or of a peered one
	return network.Bits() == bits && ofVPC && c.reserved.Of(network) == ""
}

// reserve notes the addresses that are certainly no pod's: those of nodes and of AWS.
func (c *check) reserve(peers []peer.Status) {
	c.reserved.Add("AWS", amazonServices)
	for _, network := range c.VPC {
		c.reserved.Add("AWS", discovery.Single(network.Addr().Next().Next())) // the resolver
	}

	for _, p := range peers {
		for _, address := range p.Addresses {
			if p.IsLive() {
				c.reserved.Add(p.Instance, discovery.Single(address))
			}
		}
	}
}

func within(network netip.Prefix, all []netip.Prefix) bool {
	return slices.ContainsFunc(all, func(larger netip.Prefix) bool {
		return larger.Bits() <= network.Bits() && larger.Contains(network.Addr())
	})
}
