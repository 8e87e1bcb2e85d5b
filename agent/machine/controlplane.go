package machine

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/controlplane/aside"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/kube"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
)

// ControlPlane connects a master's stepping aside to its pods, its etcd members and the restart lock. All fields are required.
type ControlPlane struct {
	*node.Base
	Master    *aside.Master // with the parts that Parts returns
	Members   *member.Members
	Rollouts  *rollout.Coordinator
	Readiness *readiness.Tracker
	Services  *Services
}

// Parts returns the master's components. Each function acts on the node that is the latest when it is called.
func (c *ControlPlane) Parts() aside.Parts {
	return aside.Parts{
		AwaitExit: func(ctx context.Context, manifest string, by time.Time) error {
			return c.Readiness.StaticPods().AwaitExit(ctx, c.Services.Latest().Want.Node, manifest, by)
		},
		Admin:       func() (*kube.Client, error) { return c.Client(c.Services.Latest().API(), kube.AdminConfig) },
		APIServes:   func(ctx context.Context) bool { return c.APIHealthy(ctx, c.Services.Latest().Want) == nil },
		EtcdAnswers: c.etcdAnswers,
		StepDown:    func(ctx context.Context) error { return c.Members.On(c.Services.Latest()).StepDown(ctx) },
	}
}

// etcdAnswers checks the members' pods first, because the pod of an earlier manifest answers until the kubelet stops it.
func (c *ControlPlane) etcdAnswers(ctx context.Context) bool {
	n := c.Services.Latest()
	pods := c.Readiness.StaticPods().Check(ctx, n.Want, n.Facts.Instance.PrivateIPv4)
	for _, member := range n.Want.Etcd {
		fails := func(p kubelet.Pod) bool { return p.Name == "etcd-"+member.Name && p.Why != "" }
		if slices.ContainsFunc(pods, fails) || etcd.Healthy(ctx, member) != nil {
			return false
		}
	}
	return true
}

// restartLock returns the lock for an apply of n. `run --once` does not step aside, because no agent would stay to bring the master back.
func (c *ControlPlane) restartLock(n *node.Node) apply.RestartLock {
	if c.Once {
		return c.Rollouts.RestartLock(c.Rollouts.On(n))
	}
	return aside.Lock{RestartLock: c.Rollouts.RestartLock(c.Rollouts.On(n)), Members: n.Want.Etcd, Step: c.Master.Step, Logger: c.Logger,
		CheckQuorum: func(ctx context.Context) error { return c.Members.On(n).RecheckQuorum(ctx) },
		MustRestart: func() bool { return c.Rollouts.Follower.MustRestart() }}
}

// StepAside implements member.Members.StepAside.
func (c *ControlPlane) StepAside(ctx context.Context, why string) (back func()) {
	return c.Master.Step(ctx, aside.Work{Why: why, StopsEtcd: true})
}

// OthersServe implements member.Members.OthersServe.
func (c *ControlPlane) OthersServe(ctx context.Context) bool {
	n, _, _ := c.Rollouts.Current.Get() // a master whose boot is stuck does not step aside for routine work
	return n != nil && c.Rollouts.MayRestart(ctx, c.Rollouts.On(n)) && !c.Master.IsAlone(ctx)
}

// SuspendAPI stops this master's API server while its etcd is stopped. Otherwise the API server would keep its clients waiting, among
// them the kubelet that has to start etcd again (pkg/kubelet/kubelet.go, tryReconcileMirrorPods).
func (c *ControlPlane) SuspendAPI(ctx context.Context) {
	n := c.Services.Latest()
	if c.Once || n == nil || n.API().Own == "" {
		return
	}
	if len(n.Config.Etcd.Endpoints) > 0 || n.Config.Kubernetes.APIServer.ExtraArgs["etcd-servers"] != nil { // it may use other members
		return
	}

	back := c.Master.Step(ctx, aside.Work{Why: "etcd is stopped", EtcdGone: true, By: time.Now()})
	back()
}
