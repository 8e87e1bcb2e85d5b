package agent

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/condemned"
	"rekindle/agent/health/repair"
	"rekindle/agent/kube"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status/reasons"
)

// saveForSuccessorLimit bounds the only master's check of the store, and its attempt to store its last writes.
// It tries again at its next checks.
const saveForSuccessorLimit = 5 * time.Minute

func (a *Agent) healthService(n *node.Node) service.Service {
	api, anyServer := n.API(), n.Config.APIURL()
	w := &repair.Watcher{
		Base:     a.Base,
		Settings: repair.SettingsOf(n),
		Instance: n.Facts.Instance.ID,
		Restart: func(ctx context.Context, unit string) error {
			return a.rollouts.RestartUnit(ctx, a.rollouts.On(a.latest()), unit)
		},
		OwnServer:  func() (*kube.Client, error) { return a.Client(api, kube.NodeConfig) },
		AnyServer:  func() (*kube.Client, error) { return a.ClientOf(api, kube.NodeConfig, anyServer) },
		BucketURL:  n.Clients.BucketURL,
		StoreRoute: n.StoreRoute,
		NewPods:    a.newPods,
		NodeLost:   a.signals.nodeLost,
	}
	if api.Own != "" && len(n.Want.Etcd) > 0 {
		w.Alone = a.alone(n.Cloud())
	}
	return service.Service{
		Settings: withCloud(n, w.Settings, api, anyServer),
		Run:      w.Run,
		Clear: func() {
			a.Recorder.SetHealth(nil)
			a.Recorder.SetHealing(nil)
			a.Recorder.Resolve(reasons.HealthCheckFailed)
			a.Recorder.Resolve(reasons.ReplacementAsked)
		},
	}
}

// alone returns the means of a master that may be the only one.
func (a *Agent) alone(cloud node.Cloud) *repair.Alone {
	return &repair.Alone{
		Check:     func(ctx context.Context) error { return a.members.On(a.latest()).CheckAlone(ctx) },
		Busy:      func() bool { return a.IsAside() || a.switching.Load() || a.rollouts.Follower.InTurn() },
		InStandby: func(ctx context.Context) bool { return lifecycle.InStandby(ctx, cloud.Meta) },
		Reboot: func(ctx context.Context) error {
			systemd, ok := a.Units.(interface{ Reboot(context.Context) error })
			if !ok || a.Host.Simulated() {
				return errors.New("this node does not have the machine to itself")
			}
			return systemd.Reboot(ctx)
		},
		StoreFaults: func(ctx context.Context) ([]string, error) {
			ctx, cancel := context.WithTimeout(ctx, saveForSuccessorLimit)
			defer cancel()
			n := a.latest()
			settings := storecheck.SettingsOf(&n.Config, n.Want.Authorities)
			report := (&storecheck.Auditor{Settings: settings, Store: storecheck.TargetOf(cloud.Records), Entitled: true}).Check(ctx)
			return report.Faults, report.Unknown
		},
		Save: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, saveForSuccessorLimit)
			defer cancel()
			return a.members.On(a.latest()).SaveForSuccessor(ctx)
		},
		Condemn: func(ctx context.Context, check string) error {
			r := &repair.Replacer{Scaling: cloud.Clients.AutoScaling(), Records: cloud.Records, Logger: a.Logger}
			return r.ReplaceOnlyMaster(ctx, cloud.Instance.ID, check)
		},
	}
}

// replacer returns the loop that replaces unhealthy instances.
func (a *Agent) replacer(cloud node.Cloud, after time.Duration) nodecontroller.Replacing {
	silence := repair.Silence{
		After: after,
		Gossips: func(instance string) bool {
			others, _, _ := a.Others.Get()
			return peer.Gossips(others, instance)
		},
		Posts: a.bulletins.Arrives,
		Warn:  func(messages ...string) { a.Recorder.SetWarnings(reasons.InstanceSilent, "", messages...) },
	}
	lastSign := func(ctx context.Context, instance string) (bulletin.Sign, bool, error) {
		now, err := bulletin.Now(ctx, cloud.Records, cloud.Instance.ID)
		if err != nil {
			return bulletin.Sign{}, false, err
		}
		sign, err := bulletin.LastSign(ctx, cloud.Records, instance, now)
		return sign, sign.Holds(now), err
	}
	masters := func(ctx context.Context, instance string) ([]string, string, error) {
		return a.members.On(a.latest()).CheckRemoval(ctx, instance)
	}

	return func(ctx context.Context, client *kube.Client, seen func() map[string]*corev1.Node) {
		r := &repair.Replacer{Scaling: cloud.Clients.AutoScaling(), Records: cloud.Records, Client: client, Logger: a.Logger,
			Masters: masters, LastSign: lastSign, Silence: silence}
		r.Run(ctx, seen)
	}
}

// enderService starts before the volumes are mounted, because the instance that it ends may hold them.
func (a *Agent) enderService(n *node.Node) service.Service {
	s, ends := condemned.SettingsOf(n)
	if !ends {
		return absent
	}

	cloud := n.Cloud()
	e := &condemned.Ender{Base: a.Base, Settings: s, Self: cloud.Instance.ID, Clients: cloud.Clients, Store: cloud.Records,
		Leading: &a.signals.leading, Answers: condemned.Answers}
	return service.Service{Settings: withCloud(n, s), Run: e.Run}
}
