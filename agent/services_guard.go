package agent

import (
	"context"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/health/guard"
	"rekindle/agent/health/repair"
	"rekindle/agent/health/watchdog"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
)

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
	v := &guard.Voucher{Host: a.Host, Logger: a.Logger, Members: members, Status: a.Recorder.Snapshot,
		Check: func(ctx context.Context) error { return a.members.On(a.latest()).CheckReplaceable(ctx) },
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
