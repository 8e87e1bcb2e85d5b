package finder

import (
	"slices"

	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
)

// view is what this node knows about the cluster's nodes at one moment.
type view struct {
	mode        string        // how the masters were found
	claims      []peer.Status // as gossip reports them, this node among them
	peers       []peer.Status // the same without unconfirmed claims, and with the fallback's masters if gossip has none
	unconfirmed []grant.Unconfirmed
	evidence    grant.Evidence
}

// look returns the current view.
func (f *finder) look() view {
	f.mu.Lock()
	g, self, seeds := f.gossip, f.self, f.fallback
	f.mu.Unlock()

	v := view{mode: "static", evidence: f.evidence()}
	v.claims = []peer.Status{{Peer: self, State: peer.Alive, Since: f.started, Mode: "self"}}
	if g != nil {
		v.mode = "gossip"
		v.claims = append(v.claims, slices.DeleteFunc(g.Peers(), func(p peer.Status) bool { return p.Instance == self.Instance })...)
	}
	v.peers, v.unconfirmed = v.evidence.Confirm(v.claims, f.apiPort())

	if !slices.ContainsFunc(v.peers, peer.Status.IsLiveMaster) {
		if len(seeds) > 0 {
			v.mode = seeds[0].Mode
		}
		v.peers = append(v.peers, seeds...)
	}
	slices.SortStableFunc(v.peers, comparePeers)
	return v
}

// hearsMaster reports whether gossip knows a live master.
func (v view) hearsMaster() bool {
	return slices.ContainsFunc(v.peers, func(p peer.Status) bool { return p.Mode == "gossip" && p.IsLiveMaster() })
}

func (f *finder) apiPort() int { return node.Port(f.settings.API.URL) }

// withSilentMasters adds all confirmed masters to the proxy's backends if none of those works. Any node can have a master declared dead,
// and keep a terminated one alive.
func withSilentMasters(heard []apiproxy.Backend, checked apiproxy.Status, servers map[string]grant.Grant) []apiproxy.Backend {
	isHeard := func(at string) bool {
		return slices.ContainsFunc(heard, func(b apiproxy.Backend) bool { return b.Address.String() == at })
	}
	failing := 0
	for _, b := range checked.Backends {
		if isHeard(b.Address.String()) && (b.State == apiproxy.Down || b.State == apiproxy.Unready) {
			failing++
		}
	}
	if failing < len(heard) {
		return heard
	}

	all := slices.Clone(heard)
	for _, server := range servers {
		if at := server.API(); server.IsMaster() && !isHeard(at.String()) {
			all = append(all, apiproxy.Backend{Instance: server.Instance, Address: at, Health: peer.Unhealthy})
		}
	}
	return all
}
