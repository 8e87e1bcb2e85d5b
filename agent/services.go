package agent

import (
	"bytes"
	"context"
	"time"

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
	"rekindle/agent/nodes"
	"rekindle/agent/overlay"
	"rekindle/agent/podidentity"
	"rekindle/agent/podnet"
	"rekindle/agent/sleep"
)

// startKubeLoops starts the loops that use the API server. It is called once, when the plan's files are in place. The API server may
// come up much later.
func (a *Agent) startKubeLoops(n *node.Node) {
	if !node.HasKubelet(n.Want) {
		return
	}
	if n.Registers() {
		a.OwnNode.Set(nil, errNotAsked)
		a.updateReadiness(func(s *readiness) { s.setKubernetes(errNotAsked, time.Now()) })
		a.Spawn(func(ctx context.Context) { a.watchNode(ctx, n) })
		a.Spawn(a.restarts.AwaitTurn)
	}
	a.Spawn(func(ctx context.Context) { a.followNode(ctx, n) })
	a.Spawn((&podnet.Reconciler{Host: a.Host, Node: n.Want.Node, Recorder: a.Recorder, Logger: a.Logger,
		Network: a.Network, Own: a.OwnNode, Applied: a.Applied, Pods: a.Pods}).Run)
	a.Spawn((&overlay.Reconciler{Host: a.Host, Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID, Addresses: n.Addresses(), Gossip: n.Gossips(),
		Recorder: a.Recorder, Logger: a.Logger, Pods: a.Pods, Others: a.Others, Claim: a.Claim}).Run)
	if _, api := node.OwnServer(n.Want); api {
		a.Spawn(func(ctx context.Context) { nodes.Lead(ctx, a.Base, n, a.replacing(n), kms.NewRewriter(a.Base, n).Run) })
		a.Spawn(func(ctx context.Context) { nodes.LabelMaster(ctx, a.Base, n) })
	}
	podidentity.Start(a.Base, n, certs.Masters(n.Inputs))
	(&addons.Applier{Base: a.Base}).Start(n)
}

// replacing returns the loop that replaces unhealthy instances, or nil if replacement is disabled.
func (a *Agent) replacing(n *node.Node) nodes.Replacing {
	if !n.Config.Health.Does(config.HealthReplace) {
		return nil
	}
	return func(ctx context.Context, client *kube.Client, seen func() map[string]*corev1.Node) {
		(&health.Replacer{Scaling: n.Clients.AutoScaling(), Records: n.Records, Client: client, Logger: a.Logger,
			Masters: func(ctx context.Context, instance string) ([]string, string, error) {
				return a.restarts.CheckRemoval(ctx, n, instance)
			}}).Run(ctx, seen)
	}
}

// followNode keeps a.OwnNode up to date until ctx ends. On a node that has booted before, it can start before the plan's files are in
// place, so it reconnects when the kubeconfig changes.
func (a *Agent) followNode(ctx context.Context, n *node.Node) {
	for {
		config, err := a.Host.Read(kube.NodeConfig)
		var client *kube.Client
		if err == nil {
			client, err = a.Client(n, kube.NodeConfig)
		}
		if err == nil {
			following, stop := context.WithCancel(ctx)
			go a.whenChanged(following, kube.NodeConfig, config, stop)
			kube.Follow(following, client, kube.Nodes, "", n.Want.Node, a.Logger, a.OwnNode.Set)
			stop()
		} else {
			a.OwnNode.Set(nil, err)
		}
		if sleep.For(ctx, node.RetryPause) != nil {
			return
		}
	}
}

// whenChanged calls do and returns once an apply has changed the file's content. It also returns when ctx ends.
func (a *Agent) whenChanged(ctx context.Context, path string, was []byte, do func()) {
	for {
		_, applied, _ := a.Applied.Get()
		if now, err := a.Host.Read(path); err == nil && !bytes.Equal(now, was) {
			do()
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-applied:
		}
	}
}

// serve starts the background services once, including metrics, etcd maintenance and, on masters, certificate signing. It is called as
// soon as the plan's files are in place, so joining nodes need not wait for this node's units.
func (a *Agent) serve(n *node.Node) {
	a.serving.Do(func() {
		a.Spawn(func(ctx context.Context) {
			if err := a.Metrics.Serve(ctx, n.Config.Metrics.Listen, a.Logger); err != nil {
				a.Logger.Warn("metrics are not served", "error", err)
			}
		})
		a.members.Watch(n, func(ctx context.Context, what []string) (func(context.Context, error) error, error) {
			return a.restarts.MaintenanceLock(n).Take(ctx, what)
		})
		a.startKubeLoops(n)
		a.Spawn(lifecycle.New(a.Base, n, lifecycle.Members{
			Save:     func(ctx context.Context) error { return a.members.Save(ctx, n) },
			StepDown: func(ctx context.Context) error { return a.members.StepDown(ctx, n) },
		}).Run)
		addresses.Start(a.Base, n)
		a.Spawn(health.New(a.Base, n, func(ctx context.Context, unit string) error { return a.restarts.RestartUnit(ctx, n, unit) }).Run)
		(&signer.Signer{Base: a.Base}).Start(n)
	})
}
