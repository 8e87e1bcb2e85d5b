package agent

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/condemned"
	"rekindle/agent/health/guard"
	"rekindle/agent/health/readiness"
	"rekindle/agent/health/repair"
	"rekindle/agent/health/watchdog"
	"rekindle/agent/kube"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status/reasons"
)

// newPodsService has no settings: each apply gives it its target.
func (a *Agent) newPodsService(*node.Node) service.Service {
	return service.Service{Run: a.newPods.Run}
}

func (a *Agent) readinessService(n *node.Node) service.Service {
	s := readiness.SettingsOf(n)
	w := a.readiness.Watcher(s, n.Want)
	return service.Service{Settings: s, Begin: w.Begin, Run: w.Run}
}

func (a *Agent) healthService(n *node.Node) service.Service {
	api, anyServer := n.API(), n.Config.APIURL()
	w := &repair.Watcher{
		Base:     a.Base,
		Settings: repair.SettingsOf(n),
		Instance: n.Facts.Instance.ID,
		Restart: func(ctx context.Context, unit string) error {
			return a.rollouts.RestartUnit(ctx, a.rollouts.On(a.services.Latest()), unit)
		},
		OwnServer:  func() (*kube.Client, error) { return a.Client(api, kube.NodeConfig) },
		AnyServer:  func() (*kube.Client, error) { return a.ClientOf(api, kube.NodeConfig, anyServer) },
		BucketURL:  n.Clients.BucketURL,
		StoreRoute: n.StoreRoute,
		NewPods:    a.newPods,
		NodeLost:   a.signals.nodeLost,
	}
	if api.Own != "" && len(n.Want.Etcd) > 0 {
		w.OnlyMaster = a.onlyMaster(n.Cloud())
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

// saveForSuccessorLimit bounds the only master's check of the store, and its attempt to store its last writes.
// The master tries again at its next checks.
const saveForSuccessorLimit = 5 * time.Minute

// onlyMaster returns what a master needs to repair or replace itself, in case it is the only master.
func (a *Agent) onlyMaster(cloud node.Cloud) *repair.OnlyMaster {
	return &repair.OnlyMaster{
		Check:     func(ctx context.Context) error { return a.members.On(a.services.Latest()).CheckAlone(ctx) },
		Busy:      func() bool { return a.IsAside() || a.machine.Applying.Switching() || a.rollouts.Follower.InTurn() },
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
			n := a.services.Latest()
			settings := storecheck.SettingsOf(&n.Config, n.Want.Authorities)
			report := (&storecheck.Auditor{Settings: settings, Store: storecheck.TargetOf(cloud.Records), Entitled: true}).Check(ctx)
			return report.Faults, report.Unknown
		},
		Save: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, saveForSuccessorLimit)
			defer cancel()
			return a.members.On(a.services.Latest()).SaveForSuccessor(ctx)
		},
		MarkUnhealthy: func(ctx context.Context, check string) error {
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
		return a.members.On(a.services.Latest()).CheckRemoval(ctx, instance)
	}

	return func(ctx context.Context, client *kube.Client, seen func() map[string]*corev1.Node) {
		r := &repair.Replacer{Scaling: cloud.Clients.AutoScaling(), Records: cloud.Records, Client: client, Logger: a.Logger,
			Masters: masters, LastSign: lastSign, Silence: silence}
		r.Run(ctx, seen)
	}
}

// terminatorService starts before the volumes are mounted, because the instance that it terminates may hold them.
func (a *Agent) terminatorService(n *node.Node) service.Service {
	s, ends := condemned.SettingsOf(n)
	if !ends {
		return absent
	}

	cloud := n.Cloud()
	e := &condemned.Terminator{Base: a.Base, Settings: s, Self: cloud.Instance.ID, Clients: cloud.Clients, Store: cloud.Records,
		SilentNodes: &a.signals.silentNodes, Answers: condemned.Answers}
	return service.Service{Settings: withCloud(n, s), Run: e.Run}
}

// guardService also runs where no guard is wanted, to withdraw the consent of an earlier agent.
func (a *Agent) guardService(n *node.Node) service.Service {
	systemd, ok := a.Units.(watchdog.Systemd)
	if !ok || a.Host.Simulated() {
		return absent
	}

	var members []guard.Member
	for _, member := range n.Want.Etcd {
		holds := func(v config.EBSVolume) bool { return strings.HasPrefix(member.DataDir+"/", v.Path+"/") }
		members = append(members, guard.Member{DataDir: member.DataDir, Lasts: slices.ContainsFunc(n.Config.Volumes.EBS, holds)})
	}
	if !n.Config.Health.Does(config.HealthReplace) || n.API().Own == "" || len(members) == 0 {
		return service.Service{Run: func(ctx context.Context) {
			if err := guard.Withdraw(ctx, a.Host); err != nil {
				a.Logger.Warn("cannot turn rekindle-guard.service off for the next boot", "error", err)
			}
		}}
	}

	cloud := n.Cloud()
	v := &guard.Renewer{Host: a.Host, Logger: a.Logger, Members: members, Status: a.Recorder.Snapshot,
		Check: func(ctx context.Context) error { return a.members.On(a.services.Latest()).CheckReplaceable(ctx) },
		CheckGroup: func(ctx context.Context) error {
			return (&repair.Replacer{Scaling: cloud.Clients.AutoScaling()}).CheckGroup(ctx, cloud.Instance.ID)
		},
		Armed: func(ctx context.Context) bool {
			timeout, err := systemd.RuntimeWatchdog(ctx)
			return err == nil && timeout == watchdog.Timeout
		},
	}
	return service.Service{Settings: withCloud(n, members, n.Config.Etcd.Backup), Run: v.Run}
}

// watchdogService also runs where no watchdog is wanted, to disarm the watchdog of an earlier agent.
func (a *Agent) watchdogService(n *node.Node) service.Service {
	systemd, ok := a.Units.(watchdog.Systemd)
	if !ok || a.Host.Simulated() {
		return absent
	}

	wanted := n.Config.Health.Does(config.HealthRepair)
	w := &watchdog.Watchdog{Host: a.Host, Systemd: systemd, Metadata: n.Cloud().Meta, Logger: a.Logger}
	return service.Service{Settings: wanted, Run: func(ctx context.Context) { w.Run(ctx, wanted) }}
}
