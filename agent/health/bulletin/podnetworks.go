package bulletin

import (
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/status/reasons"
)

// PodNetworks compares the Nodes with the room in `kubernetes.podCIDRs`.
type PodNetworks struct {
	Network  string `json:"network"`  // the network that runs out first
	Capacity int    `json:"capacity"` // how many nodes it holds
	Taken    int    `json:"taken"`    // how many Nodes have a part of it
	Waiting  int    `json:"waiting"`  // how many Nodes have no pod network because all parts are taken
}

// podNetworks returns the zero value if the networks do not limit the cluster. Without the overlay, the only sign of that limit is a Node
// that waits.
func (nodes *Nodes) podNetworks() PodNetworks {
	p := PodNetworks{Network: nodes.Capacity.Network.String(), Capacity: nodes.Capacity.Nodes()}
	for _, n := range nodes.All {
		if len(n.Spec.PodCIDRs) > 0 {
			p.Taken++
		} else if nodecontroller.Status(n, nil).Reason == reasons.NodeNetworkNotReady {
			p.Waiting++
		}
	}
	if p.Taken < p.Capacity {
		p.Waiting = 0
	}

	if p.Capacity == 0 || !nodes.Overlay && p.Waiting == 0 {
		return PodNetworks{}
	}
	return p
}
