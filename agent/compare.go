package agent

import (
	"cmp"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/images/catalog"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/internal/human"
)

// samePlan reports whether two nodes have the same plan, and are to run the same versions once the cluster allows it.
func samePlan(a, b *node.Node) bool {
	one, other := *a.Want, *b.Want
	one.Warnings, other.Warnings = nil, nil
	return digest(&one) == digest(&other) && a.Config.Kubernetes.Version == b.Config.Kubernetes.Version &&
		(a.Runs.Etcd == "" || a.Config.Etcd.Version == b.Config.Etcd.Version)
}

// changedSettings names the services whose settings differ between two nodes, and then the settings of an apply that differ. Each of
// them needs a turn, even if the plan stays the same.
func (a *Agent) changedSettings(was, next *node.Node) (names []string) {
	before := a.services(was, stagePlaced)
	for i, s := range a.services(next, stagePlaced) {
		if !s.Same(before[i]) {
			names = append(names, s.Name)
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
		etcd.Backup, etcd.Replica = config.EtcdBackup{}, config.EtcdReplica{} // a service's
		settings["etcd"] = etcd
	}
	return settings
}

// maxSummary limits how many changes summary names.
const maxSummary = 4

// summary names what a preview would restart, or else what it would change, and then the agent's changed settings.
func summary(preview apply.Report, settings []string) string {
	var restarts, others []string
	for _, change := range preview.Changes {
		switch {
		case change.Kind == "unit", change.Kind == "etcd":
			restarts = append(restarts, change.Name)
		case path.Dir(change.Name) == kubelet.ManifestDir:
			restarts = append(restarts, path.Base(change.Name))
		default:
			others = append(others, change.Name)
		}
	}

	names := restarts
	if len(names) == 0 {
		names = others
	}
	slices.Sort(names)
	machine := shortList(slices.Compact(names))
	if len(settings) == 0 {
		return cmp.Or(machine, "the agent")
	}
	return human.Join(", ", machine, "the agent ("+shortList(settings)+")")
}

// shortList joins the first maxSummary names, and counts the rest.
func shortList(names []string) string {
	if more := len(names) - maxSummary; more > 0 {
		names = append(names[:maxSummary:maxSummary], human.Thousands(more)+" more")
	}
	return strings.Join(names, ", ")
}
