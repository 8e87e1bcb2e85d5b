package agent

import (
	"context"
	"errors"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/etcd/member"
	"rekindle/agent/facts"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/join/signer"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status/reasons"
	"rekindle/internal/osfile"
)

func (a *Agent) etcdService(n *node.Node) service.Service {
	s := member.SettingsOf(n)
	if len(s.Members) == 0 {
		return absent
	}

	lock := func(ctx context.Context, what []string) (func(context.Context, error) error, error) {
		return a.rollouts.MaintenanceLock(a.rollouts.On(a.services.Latest())).Take(ctx, what)
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { a.members.On(n).Run(ctx, lock) },
		Clear:    func() { a.members.ClearWarnings(s) },
	}
}

// inService returns the Run of a service that holds a Lease. It pauses while this master is aside, so another master takes over at once.
func (a *Agent) inService(run func(context.Context)) func(context.Context) {
	return func(ctx context.Context) { a.WhileInService(ctx, run) }
}

// controllersService labels a master's Node, and runs what only the leading master does.
func (a *Agent) controllersService(n *node.Node) service.Service {
	api, secrets, replaces := n.API(), kms.SettingsOf(n), n.Config.Health.Does(config.HealthReplace)
	if api.Own == "" || !node.HasKubelet(n.Want) {
		return absent
	}

	cloud := n.Cloud()
	signals := nodecontroller.Signals{Observe: a.observeNodes, Entitlements: a.signals.entitlements, Memory: &a.members.Memory}
	if replaces {
		signals.Replace = a.replacer(cloud, n.Config.Health.ReplaceAfter)
	}
	check := &storecheck.Service{Settings: storecheck.SettingsOf(&n.Config, n.Want.Authorities), Store: storecheck.TargetOf(cloud.Records),
		Recorder: a.Recorder, Logger: a.Logger}
	return service.Service{
		Settings: withCloud(n, api, secrets, n.Config.Health, check.Settings),
		Run: a.inService(func(ctx context.Context) {
			var labelling sync.WaitGroup
			labelling.Go(func() { nodecontroller.LabelMaster(ctx, a.Base, api) })
			rewriter := kms.NewRewriter(a.Base, cloud, secrets)
			nodecontroller.Lead(ctx, a.Base, cloud, api, signals, func(ctx context.Context, client *kube.Client) {
				var checking sync.WaitGroup
				checking.Go(func() { check.Run(ctx) })
				rewriter.Run(ctx, client)
				checking.Wait()
			})
			labelling.Wait()
		}),
	}
}

// observeNodes implements nodecontroller.Observing.
func (a *Agent) observeNodes(ctx context.Context, client *kube.Client, all map[string]*corev1.Node, instances map[string]nodecontroller.Identity) {
	a.rollouts.Observe(ctx, client, all, instances)
	a.signals.silentNodes.Observe(ctx, all, instances)

	own, _, _ := a.signals.pods.Get()
	a.bulletins.Observe(ctx, bulletin.Nodes{All: all, Instances: instances, Capacity: a.podCapacity(), Overlay: own.Mode == facts.ModeOverlay})
}

func (a *Agent) addonsService(n *node.Node) service.Service {
	s, applies := addons.SettingsOf(n)
	if !applies {
		return absent
	}

	applier := &addons.Applier{Base: a.Base, Stable: &a.rollouts.Stable}
	return service.Service{Settings: s, Run: a.inService(func(ctx context.Context) { applier.Run(ctx, s) })}
}

func (a *Agent) joinService(n *node.Node) service.Service {
	s, signs := signer.SettingsOf(n)
	if !signs {
		return absent
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { signer.Run(ctx, a.Base, n.Cloud(), s) },
		Clear:    func() { a.Recorder.JoinOff(nil) },
	}
}

// The files of the auditlog.Uploader.
const (
	auditStatePath   = "/var/lib/rekindle/audit-log.json"
	auditRunningPath = "/run/rekindle/audit-log"
)

func (a *Agent) auditLogService(n *node.Node) service.Service {
	if !n.Config.Audit.Upload || n.Config.Assets.Unverified {
		return absent
	}
	file := n.Want.AuditLog()
	if file == "" {
		return absent
	}

	return service.Service{
		Settings: withCloud(n, file, n.Config.Audit),
		Run:      func(ctx context.Context) { a.uploadAuditLog(ctx, n.Cloud(), file) },
		Clear:    a.resolving(reasons.AuditLogNotUploaded),
		Busy:     a.Ending.Load, // finishAuditLog holds this uploader
	}
}

func (a *Agent) uploadAuditLog(ctx context.Context, cloud node.Cloud, file string) {
	log, errLog := a.Host.Path(file)
	state, errState := a.Host.Path(auditStatePath)
	running, errRunning := a.Host.Path(auditRunningPath)
	if err := errors.Join(errLog, errState, errRunning); err != nil {
		a.reportAuditLog(err)
		return
	}

	u := &auditlog.Uploader{Log: log, State: state, Running: running, Instance: cloud.Instance.ID, Store: cloud.Records, Logger: a.Logger,
		Born: osfile.Born}
	a.auditLog.Store(u)
	defer a.auditLog.Store(nil)
	u.Run(ctx, a.reportAuditLog)
}

func (a *Agent) reportAuditLog(err error) {
	if err == nil {
		a.Recorder.Resolve(reasons.AuditLogNotUploaded)
		return
	}
	a.Recorder.SetWarnings(reasons.AuditLogNotUploaded, "", reasons.Message(err))
}

// finishAuditLog implements lifecycle.Server.SaveAuditLog.
func (a *Agent) finishAuditLog(ctx context.Context) error {
	if u := a.auditLog.Load(); u != nil {
		return u.Finish(ctx)
	}
	return nil
}
