package agent

import (
	"context"

	"rekindle/agent/config"
	"rekindle/agent/health/guard"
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

	var dataDirs []string
	for _, member := range n.Want.Etcd {
		dataDirs = append(dataDirs, member.DataDir)
	}
	if !n.Config.Health.Does(config.HealthReplace) || n.API().Own == "" || len(dataDirs) == 0 {
		return service.Service{Run: func(ctx context.Context) {
			if err := guard.Withdraw(ctx, a.Host); err != nil {
				a.Logger.Warn("cannot turn rekindle-guard.service off for the next boot", "error", err)
			}
		}}
	}

	v := &guard.Voucher{Host: a.Host, Logger: a.Logger, DataDirs: dataDirs, Status: a.Recorder.Snapshot,
		Check: func(ctx context.Context) error { return a.members.On(a.latest()).CheckReplaceable(ctx) },
		Armed: func(ctx context.Context) bool {
			timeout, err := systemd.RuntimeWatchdog(ctx)
			return err == nil && timeout == watchdog.Timeout
		},
	}
	return service.Service{Settings: withCloud(n, dataDirs, n.Config.Etcd.Backup), Run: v.Run}
}
