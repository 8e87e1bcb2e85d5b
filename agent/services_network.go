package agent

import (
	"context"

	"rekindle/agent/config"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/join/podidentity"
	"rekindle/agent/network/addresses"
	"rekindle/agent/network/overlay"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

func (a *Agent) discoveryService(n *node.Node) service.Service {
	s := finder.SettingsOf(n)
	signals := finder.Signals{
		Want:         func() *plan.Plan { return a.services.Latest().Want },
		Claim:        a.signals.claim,
		Revision:     a.rollouts.Revision,
		Entitlements: a.signals.entitlements,
		Evidence:     a.signals.evidence,
		Memory:       &a.members.Memory,
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { finder.Run(ctx, a.Base, n.Cloud(), s, signals) },
		Clear:    a.resolving(finder.Warnings...),
	}
}

func (a *Agent) podNetworkService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	r := &podnet.Reconciler{Node: n.Want.Node, Host: a.Host, Recorder: a.Recorder, Logger: a.Logger,
		Network: a.signals.network, Own: a.OwnNode, Applied: a.signals.started, Pods: a.signals.pods, Configured: a.podCapacity}
	return service.Service{Settings: r.Node, Run: r.Run, Clear: a.resolving(reasons.PodNetworkMissing)}
}

// podCapacity returns how many nodes the pod networks hold, by the configuration that the services run with.
func (a *Agent) podCapacity() config.PodCapacity {
	n := a.services.Supervised()
	if n == nil {
		return config.PodCapacity{}
	}
	return n.Config.PodCapacity()
}

func (a *Agent) overlayService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	s := overlay.Settings{Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID, Addresses: n.Addresses(), Gossip: n.Gossips(),
		GossipPort: n.Config.Discovery.Gossip.Port, JoinPort: n.Config.Join.Port}
	granted := func() []overlay.Node {
		evidence, _, _ := a.signals.evidence.Get()
		return overlay.Granted(evidence)
	}
	r := &overlay.Reconciler{Settings: s, Host: a.Host, Recorder: a.Recorder, Logger: a.Logger,
		Pods: a.signals.pods, Others: a.Others, Granted: granted, Claim: a.signals.claim}
	return service.Service{Settings: s, Run: r.Run, Clear: a.resolving(reasons.OverlayOff)}
}

func (a *Agent) addressesService(n *node.Node) service.Service {
	s := n.Config.Addresses
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { addresses.Run(ctx, a.Base, n.Cloud(), s) },
		Clear:    a.resolving(addresses.Warnings...),
	}
}

func (a *Agent) podIdentityService(n *node.Node) service.Service {
	s, needed := podidentity.SettingsOf(n)
	if !needed {
		return absent
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { podidentity.Run(ctx, a.Base, n.Cloud(), s) },
	}
}
