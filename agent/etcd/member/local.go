package member

import (
	"context"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
)

// Local is Members with what they need of one state of the node.
type Local struct {
	*Members
	settings   Settings
	cloud      node.Cloud
	reconciler *etcd.Reconciler
	volumes    []config.EBSVolume
	apiServer  string // the URL of this node's API server, if it has one
}

// On returns the members of a planned node.
func (m *Members) On(n *node.Node) Local {
	return Local{Members: m, settings: SettingsOf(n), cloud: n.Cloud(), reconciler: m.Reconciler(n.Inputs),
		volumes: n.Config.Volumes.EBS, apiServer: n.API().Own}
}

// Lineage returns the record of an etcd cluster, or nil if the store has none.
func (l Local) Lineage(ctx context.Context, name string) (*etcd.Lineage, error) {
	return l.reconciler.Lineage(ctx, name)
}
