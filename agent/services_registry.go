package agent

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/images/registry"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sockets"
)

// registryService serves the store's images. It needs no file of the plan, so a restarted agent soon answers again.
func (a *Agent) registryService(n *node.Node) service.Service {
	c := &n.Config
	if !c.Images.OnDemand || !node.HasKubelet(n.Want) {
		return absent
	}

	s := &registry.Service{Address: plan.RegistryAddress(c, n.Facts.Instance), Recorder: a.Recorder, Logger: a.Logger,
		Own: func() *assets.Store { return a.latest().Objects },
		Addons: func() string {
			id, _, _ := a.rollouts.Addons.Get()
			return id
		},
	}
	return service.Service{
		Settings: withCloud(n, s.Address, c.Mirrors, c.Assets),
		Run: func(ctx context.Context) {
			s.Store, _ = a.StoreOptions(n.Clients, c, node.CacheDir) // without sources, only the node's own publication is served
			s.Run(ctx)

			next, _, _ := a.supervised.Get()
			if next.Config.Images.OnDemand && next.Config.Images.Port == c.Images.Port {
				return
			}
			if err := sockets.Release(s.Address); err != nil {
				a.Logger.Warn("the registry's port may stay open until the agent is stopped", "error", err)
			}
		},
		Clear: a.resolving(reasons.ImagesNotServed),
	}
}
