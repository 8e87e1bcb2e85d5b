// Package overlay connects pods whose addresses the VPC does not route. It uses a VXLAN device with a route to each remote pod network.
//
// Granted lists the other nodes, or Learn tracks them while a master does not sign. Want computes the desired kernel state, and Kernel.Apply applies it. Only Kernel touches the machine.
// Routes stay when a node goes silent, gossip is partitioned or the agent stops, because pods keep running and a stale route is harmless.
package overlay

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/discovery"
)

// The VXLAN device's settings. Flannel and Cilium use UDP port 8472 and Calico 4789, with VNIs 1, 2 and 4096.
const (
	Device = "vxlan.rekindle"
	Port   = 3989 // UDP, next to the gossip and join ports
	vni    = 3989
)

// The VXLAN overhead per packet, in bytes.
const (
	overhead4 = 50 // IPv4 20, UDP 8, VXLAN 8, Ethernet 14
	overhead6 = 70
)

// MTU returns the MTU for pods and the device, given the node's address and the MTU of the underlying link.
func MTU(node netip.Addr, link int) int {
	if node.Is4() {
		return link - overhead4
	}
	return link - overhead6
}

// Node is the last known state of a node with pods.
type Node struct {
	Instance  string         `json:"instance"`
	Addresses []netip.Addr   `json:"addresses"`        // the best first; at least one
	Pods      []netip.Prefix `json:"pods"`             // its pod networks
	Since     time.Time      `json:"since"`            // when Pods were assigned
	Routed    bool           `json:"routed,omitempty"` // the VPC routes Pods
	Seen      time.Time      `json:"seen"`             // when it was last seen alive, to the hour
}

// MAC is the hardware address of a node's tunnel endpoint.
type MAC [6]byte

func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

// macOf derives a locally administered MAC from the node's address, so that it need not be advertised.
func macOf(node netip.Addr) MAC {
	if node.Is4() {
		a := node.As4()
		return MAC{0x02, 0x72, a[0], a[1], a[2], a[3]}
	}
	sum := sha256.Sum256(node.AsSlice())
	return MAC{0x06, sum[0], sum[1], sum[2], sum[3], sum[4]}
}

// linkLocal returns the IPv6 link-local address derived from this MAC (RFC 4291, appendix A).
func (m MAC) linkLocal() netip.Addr {
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: m[0] ^ 2, 9: m[1], 10: m[2], 11: 0xff, 12: 0xfe, 13: m[3], 14: m[4], 15: m[5]})
}

// State is the desired kernel state. The zero State means no overlay.
type State struct {
	Local      netip.Addr             // this node's tunnel endpoint
	Addresses  []netip.Addr           // of the device
	Forwards   map[MAC]netip.Addr     // node address by endpoint MAC
	Neighbours map[netip.Addr]MAC     // by next hop
	Routes     map[netip.Prefix]Route // by pod network
	Refused    []string               // claims that get no route, and why
}

// Route leads to a pod network.
type Route struct {
	Via    netip.Addr // a key of State.Neighbours
	Source netip.Addr // source address for this node's own traffic
}

// Want returns the kernel state that a node needs to reach other nodes' pods. If several nodes claim a network, the latest assignment wins
// on every node.
func Want(self Node, others []Node) State {
	s := State{Forwards: map[MAC]netip.Addr{}, Neighbours: map[netip.Addr]MAC{}, Routes: map[netip.Prefix]Route{}}
	if len(self.Addresses) == 0 || len(self.Pods) == 0 {
		return s
	}
	s.Local = self.Addresses[0]
	var owners discovery.Owners
	for _, a := range self.Addresses {
		owners.Add("this node's address "+a.String(), discovery.Single(a))
	}
	for _, p := range self.Pods {
		owners.Add("this node", p)
		if source(self, p.Addr()) == p.Addr() {
			s.Addresses = append(s.Addresses, p.Addr())
		}
	}
	others = slices.Clone(others)
	slices.SortFunc(others, func(a, b Node) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(b.Instance, a.Instance))
	})
	for _, n := range others {
		for _, p := range n.Pods {
			if by := owners.Take(n.Instance, p); by != "" {
				s.Refused = append(s.Refused, fmt.Sprintf("%s of %s belongs to %s", p, n.Instance, by))
				continue
			}
			if self.Routed && n.Routed {
				continue
			}
			if err := s.addRoute(self, n, p); err != nil {
				s.Refused = append(s.Refused, fmt.Sprintf("%s of %s: %v", p, n.Instance, err))
			}
		}
	}
	return s
}

// addRoute adds the entries that lead to pod network p on node n.
func (s *State) addRoute(self, n Node, p netip.Prefix) error {
	end, ok := first(n.Addresses, s.Local.Is4())
	if !ok {
		return fmt.Errorf("the node has no address that %s reaches", s.Local)
	}
	if slices.ContainsFunc(n.Addresses, p.Contains) {
		return fmt.Errorf("it contains the node's own address")
	}
	from := source(self, p.Addr())
	if !from.IsValid() {
		return nil // local pods use the other IP family
	}
	mac := macOf(end)
	via := mac.linkLocal()
	if p.Addr().Is4() { // the device never ARPs for the next hop, so use an address that shows operators which node it is
		if via, ok = first(n.Addresses, true); !ok {
			return fmt.Errorf("the node has no IPv4 address")
		}
	}
	s.Forwards[mac], s.Neighbours[via], s.Routes[p] = end, mac, Route{via, from}
	return nil
}

// source returns a node's address on the device: the first address of its first pod network in the given family. CNI's host-local never
// assigns it to a pod, and replies to it return through the overlay.
func source(self Node, like netip.Addr) netip.Addr {
	for _, p := range self.Pods {
		if p.Addr().Is4() == like.Is4() {
			return p.Addr()
		}
	}
	return netip.Addr{}
}

func first(all []netip.Addr, four bool) (netip.Addr, bool) {
	i := slices.IndexFunc(all, func(a netip.Addr) bool { return a.Is4() == four })
	if i < 0 {
		return netip.Addr{}, false
	}
	return all[i], true
}
