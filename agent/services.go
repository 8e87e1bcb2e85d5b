package agent

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/addons"
	"rekindle/agent/addresses"
	"rekindle/agent/certs"
	"rekindle/agent/config"
	"rekindle/agent/health"
	"rekindle/agent/join/signer"
	"rekindle/agent/kms"
	"rekindle/agent/kube"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/nodecontroller"
	"rekindle/agent/overlay"
	"rekindle/agent/podidentity"
	"rekindle/agent/podnet"
)

// startServices starts the background services once, including metrics, etcd maintenance and, on masters, certificate signing. It is
// called as soon as the plan's files are in place, so joining nodes need not wait for this node's units.
func (a *Agent) startServices(n *node.Node) {
	if a.Once || a.serving != nil {
		return
	}
	a.serving = n
	a.servesNow.Store(true)
	if _, api := node.OwnServer(n.Want); api || len(n.Want.Etcd) > 0 {
		a.bulletins.Serve(api)
	}

	a.Spawn(func(ctx context.Context) {
		if err := a.Metrics.Serve(ctx, n.Config.Metrics.Listen, a.Logger); err != nil {
			a.Logger.Warn("metrics are not served", "error", err)
		}
	})
	a.members.Watch(n, func(ctx context.Context, what []string) (func(context.Context, error) error, error) {
		return a.rollouts.MaintenanceLock(n).Take(ctx, what)
	})
	a.readiness.Watch(n)
	a.startKubeLoops(n)
	a.Spawn(lifecycle.New(a.Base, n, lifecycle.Members{
		Save:     func(ctx context.Context) error { return a.members.Save(ctx, n) },
		StepDown: func(ctx context.Context) error { return a.members.StepDown(ctx, n) },
		Leave:    func(ctx context.Context, terminated bool) error { return a.members.Leave(ctx, n, terminated) },
	}).Run)
	addresses.Start(a.Base, n)
	a.Spawn(health.New(a.Base, n, func(ctx context.Context, unit string) error { return a.rollouts.RestartUnit(ctx, n, unit) }).Run)
	(&signer.Signer{Base: a.Base}).Start(n)
}

// startKubeLoops starts the loops that use the API server. It is called once, when the plan's files are in place. The API server may
// come up much later.
func (a *Agent) startKubeLoops(n *node.Node) {
	if !node.HasKubelet(n.Want) {
		return
	}
	a.Spawn(func(ctx context.Context) { a.FollowOwnNode(ctx, n) })
	a.Spawn((&podnet.Reconciler{Host: a.Host, Node: n.Want.Node, Recorder: a.Recorder, Logger: a.Logger,
		Network: a.Network, Own: a.OwnNode, Applied: a.Applied, Pods: a.Pods}).Run)
	a.Spawn((&overlay.Reconciler{Host: a.Host, Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID, Addresses: n.Addresses(), Gossip: n.Gossips(),
		GossipPort: n.Config.Discovery.Gossip.Port, JoinPort: n.Config.Join.Port,
		Recorder: a.Recorder, Logger: a.Logger, Pods: a.Pods, Others: a.Others, Granted: a.Granted, Claim: a.Claim}).Run)
	if _, api := node.OwnServer(n.Want); api {
		a.Spawn(func(ctx context.Context) {
			nodecontroller.Lead(ctx, a.Base, n, a.replacer(n), a.observeNodes, kms.NewRewriter(a.Base, n).Run)
		})
		a.Spawn(func(ctx context.Context) { nodecontroller.LabelMaster(ctx, a.Base, n) })
	}
	podidentity.Start(a.Base, n, certs.Masters(n.Inputs))
	(&addons.Applier{Base: a.Base, Stable: &a.rollouts.Stable}).Start(n)
}

// observeNodes implements nodecontroller.Observing.
func (a *Agent) observeNodes(ctx context.Context, client *kube.Client, all map[string]*corev1.Node, instances map[string]nodecontroller.Identity) {
	a.rollouts.Observe(ctx, client, all, instances)

	roles := map[string]string{}
	for name, instance := range instances {
		roles[name] = instance.Role
	}
	a.bulletins.Observe(ctx, all, roles)
}

// replacer returns the loop that replaces unhealthy instances, or nil if replacement is disabled.
func (a *Agent) replacer(n *node.Node) nodecontroller.Replacing {
	if !n.Config.Health.Does(config.HealthReplace) {
		return nil
	}
	return func(ctx context.Context, client *kube.Client, seen func() map[string]*corev1.Node) {
		(&health.Replacer{Scaling: n.Clients.AutoScaling(), Records: n.Records, Client: client, Logger: a.Logger,
			Masters: func(ctx context.Context, instance string) ([]string, string, error) {
				return a.members.CheckRemoval(ctx, n, instance)
			}}).Run(ctx, seen)
	}
}
