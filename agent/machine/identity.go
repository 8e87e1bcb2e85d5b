package machine

import (
	"rekindle/agent/node"
)

// identity is what the status and the services' shared state describe. The whole agent restarts when the identity changes.
type identity struct {
	store, cluster, role, name string
	etcd                       string // the names of the clusters that have a member here
	api, kubelet, registers    bool
}

func identityOf(n *node.Node) identity {
	id := identity{store: n.Config.Store, cluster: n.Config.Cluster, role: n.Want.Role, name: n.Want.Node,
		api: n.API().Own != "", kubelet: node.HasKubelet(n.Want), registers: n.Registers()}
	for _, member := range n.Want.Etcd {
		id.etcd += member.Name + " "
	}
	return id
}

// NeedsRestart reports whether the services have run for a node with another identity.
func (s *Services) NeedsRestart(n *node.Node) bool {
	was := s.Supervised()
	return was != nil && identityOf(was) != identityOf(n)
}
