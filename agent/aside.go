package agent

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/controlplane/aside"
	"rekindle/agent/etcd"
	"rekindle/agent/kube"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
)

// asideParts connects stepping aside to the node as it is when a step needs it.
func (a *Agent) asideParts() aside.Parts {
	return aside.Parts{
		AwaitExit: func(ctx context.Context, manifest string, by time.Time) error {
			return a.readiness.StaticPods().AwaitExit(ctx, a.latest().Want.Node, manifest, by)
		},
		Admin:       func() (*kube.Client, error) { return a.Client(a.latest().API(), kube.AdminConfig) },
		APIServes:   func(ctx context.Context) bool { return a.APIHealthy(ctx, a.latest().Want) == nil },
		EtcdAnswers: a.etcdAnswers,
		StepDown:    func(ctx context.Context) error { return a.members.On(a.latest()).StepDown(ctx) },
	}
}

// etcdAnswers looks at the members' pods first, because the pod of an earlier manifest answers until the kubelet ends it.
func (a *Agent) etcdAnswers(ctx context.Context) bool {
	n := a.latest()
	pods := a.readiness.StaticPods().Check(ctx, n.Want, n.Facts.Instance.PrivateIPv4)
	for _, member := range n.Want.Etcd {
		fails := func(p kubelet.Pod) bool { return p.Name == "etcd-"+member.Name && p.Why != "" }
		if slices.ContainsFunc(pods, fails) || etcd.Healthy(ctx, member) != nil {
			return false
		}
	}
	return true
}

// restartLock returns the lock for an apply of n. `run --once` does not step aside, since no agent would stay to return the master.
func (a *Agent) restartLock(n *node.Node) apply.RestartLock {
	if a.Once {
		return a.rollouts.RestartLock(a.rollouts.On(n))
	}
	return aside.Lock{RestartLock: a.rollouts.RestartLock(a.rollouts.On(n)), Members: n.Want.Etcd, Step: a.master.Step, Logger: a.Logger,
		CheckQuorum: func(ctx context.Context) error { return a.members.On(n).RecheckQuorum(ctx) },
		MustRestart: func() bool { return a.rollouts.Follower.MustRestart() }}
}

// inService returns the Run of a service that holds a Lease. It pauses while this master is aside, so another one takes over at once.
func (a *Agent) inService(run func(context.Context)) func(context.Context) {
	return func(ctx context.Context) { a.WhileInService(ctx, run) }
}

// suspendAPI ends this master's API server while it waits for its etcd. Beside a stopped etcd it would keep its clients waiting, among
// them the kubelet that has to start etcd again (pkg/kubelet/kubelet.go, tryReconcileMirrorPods).
func (a *Agent) suspendAPI(ctx context.Context) {
	n := a.latest()
	if a.Once || n == nil || n.API().Own == "" {
		return
	}
	if len(n.Config.Etcd.Endpoints) > 0 || n.Config.Kubernetes.APIServer.ExtraArgs["etcd-servers"] != nil { // it may use other members
		return
	}

	back := a.master.Step(ctx, aside.Work{Why: "etcd is stopped", EtcdGone: true, By: time.Now()})
	back()
}
