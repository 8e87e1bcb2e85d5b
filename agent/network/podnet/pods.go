package podnet

import "net/netip"

// Pods describes where a node's pod addresses come from.
type Pods struct {
	Mode     string         // "vpc", "overlay" or "none"; "" while it is not known
	Networks []netip.Prefix // this node's networks; empty with "none", and until an overlay's are assigned
}
