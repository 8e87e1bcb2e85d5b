package machine

import (
	"maps"
	"reflect"
	"slices"

	"rekindle/agent/config"
	"rekindle/agent/images/catalog"
	"rekindle/agent/node"
)

// SamePlan reports whether two nodes have the same plan, and are to run the same versions once the cluster allows it.
func SamePlan(a, b *node.Node) bool {
	one, other := *a.Want, *b.Want
	one.Warnings, other.Warnings = nil, nil
	return digest(&one) == digest(&other) && a.Config.Kubernetes.Version == b.Config.Kubernetes.Version &&
		(a.Runs.Etcd == "" || a.Config.Etcd.Version == b.Config.Etcd.Version)
}

// ChangedSettings names the services whose settings differ between two nodes, and then the settings of an apply that differ. Each of
// them needs a turn, even if the plan stays the same.
func (s *Services) ChangedSettings(was, next *node.Node) (names []string) {
	before := s.List(was, StagePlaced)
	for i, after := range s.List(next, StagePlaced) {
		if !after.Same(before[i]) {
			names = append(names, after.Name)
		}
	}

	old, now := applySettings(was), applySettings(next)
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if !reflect.DeepEqual(old[name], now[name]) {
			names = append(names, name)
		}
	}
	if was.Config.Images.OnDemand && was.Objects != next.Objects && catalog.Moved(was.Objects.Manifest(), next.Objects.Manifest()) {
		names = append(names, "tags of images")
	}
	return names
}

// applySettings are the settings with which the agent loads and applies a plan. They need no restart of a service, but a mistake in them
// can break the next resync or boot. TestEverySettingNeedsATurn finds a setting that is missing here.
func applySettings(n *node.Node) map[string]any {
	c := &n.Config
	settings := map[string]any{
		"identity":     identityOf(n),
		"store":        []any{c.Store, c.Mirrors, c.Assets, c.AWS},
		"node":         c.Node,
		"network":      []any{c.Network, c.APIProxy},
		"certificates": []any{c.PKI, c.Join.Port},
		"volumes":      c.Volumes,
		"timeouts":     c.Timeouts,
	}
	if isServer(n) {
		etcd := c.Etcd
		etcd.Backup, etcd.Replica = config.EtcdBackup{}, config.EtcdReplica{} // these are settings of a service
		settings["etcd"] = etcd
	}
	return settings
}
