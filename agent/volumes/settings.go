package volumes

import (
	"time"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// Settings are what a Manager needs of the node.
type Settings struct {
	config.Volumes
	Cluster     string
	UnitTimeout time.Duration
	Disks       []facts.Disk
	Want        *plan.Plan // says which of the volumes this node needs
	Cloud       node.Cloud
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	return Settings{Volumes: n.Config.Volumes, Cluster: n.Config.Cluster, UnitTimeout: n.Config.Timeouts.Unit,
		Disks: n.Facts.Machine.Disks, Want: n.Want, Cloud: n.Cloud()}
}
