package overlay

import (
	"time"

	"rekindle/agent/discovery/grant"
)

// Granted returns the nodes to which the masters have given pod networks, or nil if claims still count: while no master is known, and
// until the masters have granted the first network. A node with networks of both sorts is listed twice.
func Granted(e grant.Evidence) (nodes []Node) {
	if !e.Strict() {
		return nil
	}
	for _, g := range e.Grants {
		if g.Kind != grant.Network || g.Revoked {
			continue
		}

		n := Node{Instance: g.Instance, Addresses: g.Addresses, Since: g.Issued, Seen: e.Now.UTC().Truncate(time.Hour)}
		if len(g.Pods) > 0 {
			n.Pods = g.Pods
			nodes = append(nodes, n)
		}
		if len(g.Prefixes) > 0 {
			n.Pods, n.Routed = g.Prefixes, true
			nodes = append(nodes, n)
		}
	}
	return nodes
}
