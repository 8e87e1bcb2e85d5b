//go:build linux

package overlay

import (
	"fmt"
	"time"

	"rekindle/agent/network/podnet"
	"rekindle/agent/node/peer"
)

// protect keeps pods and strangers away from the nodes' ports, in every network mode.
func (r *Reconciler) protect(mode string, peers []peer.Status, now time.Time) error {
	if r.install == nil {
		return nil
	}
	g := podnet.Guard{Own: r.Addresses, GossipPort: r.GossipPort, JoinPort: r.JoinPort, TunnelPort: Port, Tunnels: mode != "none",
		KeepNodes: now.Before(r.adopt)}
	for _, p := range peers {
		g.Nodes = append(g.Nodes, p.Addresses...)
	}
	for _, n := range r.record.Others {
		g.Nodes = append(g.Nodes, n.Addresses...)
	}

	if err := r.install(g); err != nil {
		return fmt.Errorf("pods can reach the ports of gossip, joining and VXLAN: use a kernel with nf_tables, nft_ct and nft_reject_inet: %w", err)
	}
	return nil
}
