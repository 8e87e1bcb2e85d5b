//go:build linux

package overlay

import (
	"slices"
	"time"
)

// grantGrace is how long routes without a grant stay after all masters have begun to sign. The grants may still be on their way.
const grantGrace = time.Minute

// follow returns the granted nodes other than this one. Gossip has no say here, so no node can take another's routes away. During
// grantGrace, the nodes that were known before stay too.
func (r *Reconciler) follow(granted []Node, now time.Time) []Node {
	if r.grantedSince.IsZero() {
		r.grantedSince = now
	}
	nodes, listed := slices.Clone(granted), map[string]bool{}
	for _, n := range granted {
		listed[n.Instance] = true
	}

	for _, n := range r.record.Others {
		if !listed[n.Instance] && now.Sub(r.grantedSince) < grantGrace {
			nodes = append(nodes, n)
		}
	}
	return slices.DeleteFunc(nodes, func(n Node) bool { return n.Instance == r.Instance })
}
