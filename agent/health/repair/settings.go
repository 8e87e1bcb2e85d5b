package repair

import (
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// Settings are what a Watcher needs to know about the node. New settings start a new watcher. So a check that has failed ever since the
// settings changed replaces no machine.
type Settings struct {
	Health    config.Health
	Want      plan.Plan // the part that the checks need
	Registers bool      // the kubelet registers a Node
	Bucket    string    // the store's bucket, the source of the reference time; empty if the store is a directory
	Region    string
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	s := Settings{Health: n.Config.Health, Want: subjectOf(n.Want, "").Want, Registers: n.Registers(), Region: n.Config.AWS.Region}
	if location, ok := strings.CutPrefix(n.Config.Store, "s3://"); ok {
		s.Bucket, _, _ = strings.Cut(location, "/")
	}
	return s
}
