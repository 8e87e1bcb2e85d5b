package finder

import (
	"net/netip"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
)

// Settings are what discovery takes from the configuration and the plan.
type Settings struct {
	Cluster   string
	Discovery config.Discovery
	Self      peer.Peer // this node's identity and components
	Gossips   bool      // this node takes part in gossip
	Kubelet   bool      // this node runs pods
	API       node.API
	PodCIDRs  []string
	Etcd      []string       // the names of the etcd clusters; only servers read their records
	Authority plan.Authority // signs grants; zero if this node lacks the key
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	s := Settings{
		Cluster:   n.Config.Cluster,
		Discovery: n.Config.Discovery,
		Self:      self(n.Facts.Instance, n.Want, n.Addresses()),
		Gossips:   n.Gossips(),
		Kubelet:   node.HasKubelet(n.Want),
		API:       n.API(),
		PodCIDRs:  n.Config.Kubernetes.PodCIDRs,
	}
	s.Authority, _ = node.SigningAuthority(n.Want)
	if s.Self.API != "" || s.Self.Etcd != "" {
		s.Gossips, s.Etcd = s.Discovery.Mode != "route53", n.Config.Etcd.Clusters
	}
	return s
}

// self returns the Peer that this node advertises, without the agent's version.
func self(i facts.Instance, want *plan.Plan, addresses []netip.Addr) peer.Peer {
	p := peer.Peer{Instance: i.ID, Node: want.Node, Role: want.Role, Zone: i.Zone, Addresses: addresses}
	if server, ok := node.OwnServer(want); ok {
		p.API, p.APIPort = peer.Starting, node.Port(server)
	}
	if len(want.Etcd) > 0 {
		p.Etcd = peer.Starting
	}
	return p
}
