package grant

import (
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/node/peer"
)

// Listed is what the store says about the cluster. Only servers can write it. It stands in for the servers' grants on nodes that
// lack them, or cannot verify them.
type Listed struct {
	Masters  []discovery.Seed      `json:"masters,omitempty"`
	Etcd     map[string]netip.Addr `json:"etcd,omitempty"`     // by instance; only servers can read it
	Networks []netip.Prefix        `json:"networks,omitempty"` // the podCIDRs that the masters run
}

// Evidence is all that a node knows without trusting another node's word. Its methods do no I/O.
type Evidence struct {
	Grants []Grant
	Listed Listed
	Pods   []netip.Prefix // kubernetes.podCIDRs in this node's configuration
	VPC    []netip.Prefix // the networks of this node's VPC
	Now    time.Time
}

// Strict reports whether the store or a grant names any master, so that every claim needs a grant. Otherwise claims are all that there is.
func (e Evidence) Strict() bool {
	return len(e.Listed.Masters) > 0 || slices.ContainsFunc(e.Grants, Grant.IsMaster)
}

// Servers returns the confirmed servers by instance. One that only the store lists has apiPort if it is a master.
func (e Evidence) Servers(apiPort int) map[string]Grant {
	servers := map[string]Grant{}
	for instance, address := range e.Listed.Etcd {
		servers[instance] = Grant{Kind: Server, Instance: instance, Addresses: []netip.Addr{address}, Etcd: true}
	}
	for _, seed := range e.Listed.Masters {
		servers[seed.Instance] = Grant{Kind: Server, Instance: seed.Instance, Addresses: seed.Addresses, APIPort: apiPort, Etcd: true}
	}

	for _, g := range e.Grants {
		switch {
		case g.Kind != Server:
		case g.Revoked:
			delete(servers, g.Instance)
		case g.IsMaster() || !servers[g.Instance].IsMaster():
			servers[g.Instance] = g
		}
	}
	return servers
}

// Unconfirmed is a live node's claim that nothing confirms.
type Unconfirmed struct {
	Kind     Kind
	Instance string
}

// Confirm returns the peers without the claims that the evidence does not confirm, and lists those. apiPort is the port of the cluster's
// API servers. Only what came by gossip is a claim.
func (e Evidence) Confirm(peers []peer.Status, apiPort int) (confirmed []peer.Status, unconfirmed []Unconfirmed) {
	c := check{Evidence: e, strict: e.Strict(), servers: e.Servers(apiPort), networks: map[string]Grant{}}
	for _, g := range e.Grants {
		if g.Kind == Network && !g.Revoked {
			c.networks[g.Instance] = g
		}
	}
	if !c.strict {
		c.reserve(peers)
	}

	confirmed = slices.Clone(peers)
	for i := range confirmed {
		p := &confirmed[i]
		if p.Mode != "gossip" {
			continue
		}
		if !c.confirmServer(&p.Peer) && p.IsLive() {
			unconfirmed = append(unconfirmed, Unconfirmed{Kind: Server, Instance: p.Instance})
		}
		if !c.confirmNetworks(&p.Peer) && p.IsLive() {
			unconfirmed = append(unconfirmed, Unconfirmed{Kind: Network, Instance: p.Instance})
		}
	}
	return confirmed, unconfirmed
}

// check is Evidence, indexed for one pass over the peers.
type check struct {
	Evidence
	strict            bool
	servers, networks map[string]Grant // by instance
	reserved          discovery.Owners // addresses that no pod network may contain
}

// confirmServer removes what p wrongly claims to serve, and reports whether there was nothing to remove.
func (c *check) confirmServer(p *peer.Peer) bool {
	if !c.strict {
		return true
	}
	server, known := c.servers[p.Instance]
	known = known && slices.Contains(server.Addresses, p.Addresses[0])
	api, etcd := p.API, p.Etcd

	switch {
	case !known || server.APIPort == 0:
		p.API, p.APIPort = "", 0
	case !server.Issued.IsZero() && p.API != "":
		p.APIPort = server.APIPort
	}
	if !known || !server.Etcd {
		p.Etcd = ""
	}
	if p.API == "" && p.Etcd == "" {
		p.Rollout = 0
	}
	return p.API == api && p.Etcd == etcd
}

// confirmNetworks removes the pod networks that p wrongly claims, and reports whether there was nothing to remove.
func (c *check) confirmNetworks(p *peer.Peer) bool {
	claimed, granted := len(p.Pods), c.networks[p.Instance].networks()
	p.Pods = slices.DeleteFunc(slices.Clone(p.Pods), func(network netip.Prefix) bool {
		if c.strict {
			return !slices.Contains(granted, network)
		}
		return !c.plausible(network, p.Routed)
	})
	if p.PodsSince.After(c.Now.Add(maxClockError)) {
		p.PodsSince = time.Time{} // it loses against every other claim
	}
	return len(p.Pods) == claimed
}
