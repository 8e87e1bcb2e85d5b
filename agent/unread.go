package agent

import (
	"fmt"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/status/reasons"
)

// checkRecordsRead keeps a new server from booting on a guess, which it would then record for the whole cluster. It needs the store for
// its keys anyway.
func (a *Agent) checkRecordsRead(n *node.Node) error {
	signs := func(authority plan.Authority) bool { return authority.Key != "" }
	isOnDisk := func(authority plan.Authority) bool {
		entry, err := a.Host.Stat(authority.Path)
		return err == nil && entry.Kind == apply.KindFile
	}
	if !slices.ContainsFunc(n.Want.Authorities, signs) || slices.ContainsFunc(n.Want.Authorities, isOnDisk) {
		return nil
	}

	switch {
	case rollout.IsOutage(a.stableUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the stable publication is unknown: %w", a.stableUnknown))
	case rollout.IsOutage(n.RunsUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("what the cluster runs is unknown: %w", n.RunsUnknown))
	case rollout.IsOutage(n.NetworkUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the pod network's owner is unknown: %w", n.NetworkUnknown))
	}
	return nil
}
