package config

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"rekindle/internal/human"
)

// PodCapacity says how many nodes a cluster's pod networks hold. The controller manager gives every Node one part of each network, also
// a Node whose pods get their addresses elsewhere. The zero value means that no limit is known.
type PodCapacity struct {
	Network  netip.Prefix // the network that runs out first
	NodeBits int          // the prefix length of a node's part
}

// GrowPodCIDRs is the remedy for too little capacity.
const GrowPodCIDRs = "set kubernetes.podCIDRs to a larger network that contains the present one"

// maxCapacityBits keeps the number of nodes within an int. The controller manager allows 16 for IPv6.
const maxCapacityBits = 30

// Nodes returns the number of nodes, or 0 if no limit is known.
func (p PodCapacity) Nodes() int {
	spare := p.NodeBits - p.Network.Bits()
	if !p.Network.IsValid() || spare < 0 || spare > maxCapacityBits {
		return 0
	}
	return 1 << spare
}

// Lesser returns the capacity that holds fewer nodes.
func (p PodCapacity) Lesser(other PodCapacity) PodCapacity {
	if other.Nodes() > 0 && (p.Nodes() == 0 || other.Nodes() < p.Nodes()) {
		return other
	}
	return p
}

func (p PodCapacity) String() string {
	return fmt.Sprintf("%s has room for %s, with a /%d each", p.Network, human.Count(p.Nodes(), "node", "nodes"), p.NodeBits)
}

// PodCapacity returns the capacity that the controller manager's flags result in. See setNodeCIDRMaskSizes in Kubernetes'
// cmd/kube-controller-manager.
func (c *Config) PodCapacity() (least PodCapacity) {
	manager := c.Kubernetes.ControllerManager
	flag := func(name, ofRole string) string {
		value, set := manager.ExtraArgs[name]
		switch {
		case !set:
			return ofRole
		case value == nil:
			return ""
		}
		return *value
	}

	allocates, _ := strconv.ParseBool(flag("allocate-node-cidrs", strconv.FormatBool(!c.Node.ENIPods))) // false without the flag
	if !allocates || manager.Disabled {
		return least
	}

	for text := range strings.SplitSeq(flag("cluster-cidr", strings.Join(c.Kubernetes.PodCIDRs, ",")), ",") {
		network, _ := netip.ParsePrefix(text) // an invalid network has no capacity
		family, bits := "ipv4", 24
		if network.Addr().Is6() {
			family, bits = "ipv6", 64
		}
		for _, name := range []string{"node-cidr-mask-size", "node-cidr-mask-size-" + family} {
			if size, _ := strconv.Atoi(flag(name, "")); size != 0 {
				bits = size
			}
		}
		least = least.Lesser(PodCapacity{Network: network, NodeBits: bits})
	}
	return least
}
