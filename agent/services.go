package agent

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/images/preload"
	"rekindle/agent/images/registry"
	"rekindle/agent/lifecycle"
	"rekindle/agent/load"
	"rekindle/agent/machine"
	"rekindle/agent/network/addresses"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sockets"
)

// The services that resumeDataServices may start before the boot does.
const (
	etcdServiceName      = "etcd maintenance"
	auditLogServiceName  = "audit log"
	ownNodeServiceName   = "node watch"
	lifecycleServiceName = "lifecycle"
)

// listServices describes a node's services up to a stage, in the order in which they start. To add one, see CONTRIBUTING.md.
func (a *Agent) listServices(n *node.Node, reached machine.Stage) (all []service.Service) {
	for _, row := range []struct {
		name     string
		from     machine.Stage
		describe func(*node.Node) service.Service
	}{
		{"launch hook", machine.StageLoaded, a.launchService},
		{"watchdog", machine.StageLoaded, a.watchdogService},
		{"condemned machines", machine.StageDrafted, a.terminatorService},
		{"discovery", machine.StagePlanned, a.discoveryService},
		{"registry", machine.StagePlanned, a.registryService},
		{"metrics", machine.StageServing, a.metricsService},
		{etcdServiceName, machine.StageServing, a.etcdService},
		{auditLogServiceName, machine.StageServing, a.auditLogService},
		{"new pods", machine.StageServing, a.newPodsService},
		{"readiness", machine.StageServing, a.readinessService},
		{ownNodeServiceName, machine.StageServing, a.ownNodeService},
		{"pod network", machine.StageServing, a.podNetworkService},
		{"overlay", machine.StageServing, a.overlayService},
		{"controllers", machine.StageServing, a.controllersService},
		{"pod identity", machine.StageServing, a.podIdentityService},
		{"add-ons", machine.StageServing, a.addonsService},
		{lifecycleServiceName, machine.StageServing, a.lifecycleService},
		{"addresses", machine.StageServing, a.addressesService},
		{"health", machine.StageServing, a.healthService},
		{"boot guard", machine.StageServing, a.guardService},
		{"join server", machine.StageServing, a.joinService},
		{"add-on images", machine.StagePlaced, a.preloadService},
		{"roll-outs", machine.StagePlaced, a.rolloutService},
	} {
		if row.from <= reached {
			s := row.describe(n)
			s.Name = row.name
			all = append(all, s)
		}
	}
	return all
}

// absent describes a service that a node does not have.
var absent service.Service

// withCloud returns the settings of a service that holds n's Cloud.
func withCloud(n *node.Node, settings ...any) any { return append(settings, n.CloudSettings()) }

// resolving returns a function that removes warnings from the status.
func (a *Agent) resolving(warnings ...reasons.Reason) func() {
	return func() {
		for _, reason := range warnings {
			a.Recorder.Resolve(reason)
		}
	}
}

func (a *Agent) launchService(n *node.Node) service.Service {
	hook, cloud, isServer := n.Config.Lifecycle.LaunchHook, n.Cloud(), load.HoldsKeys(n.Role) // the boot still changes n
	return service.Service{
		Settings: withCloud(n, hook),
		Run:      func(ctx context.Context) { a.launch.Run(ctx, cloud, hook, isServer) },
	}
}

func (a *Agent) lifecycleService(n *node.Node) service.Service {
	s := lifecycle.SettingsOf(n)
	server := lifecycle.Server{
		Announce:  func(ctx context.Context) error { return a.members.On(a.services.Latest()).Announce(ctx) },
		StepAside: a.master.Step,
		Save:      func(ctx context.Context) error { return a.members.On(a.services.Latest()).Save(ctx) },
		Leave: func(ctx context.Context, terminated bool) error {
			return a.members.On(a.services.Latest()).Leave(ctx, terminated)
		},

		SaveAuditLog: a.finishAuditLog,
	}
	return service.Service{
		Settings: withCloud(n, s),
		Begin:    func() { a.services.HeedsNotices.Store(true) },
		Run: func(ctx context.Context) {
			w := lifecycle.New(a.Base, n.Cloud(), s, server)
			w.ReleaseAddress = func(ctx context.Context) error {
				return addresses.Release(ctx, n.Cloud(), a.services.Latest().Config.Addresses)
			}
			w.RestartAgent = func() { a.signals.restartAsked.Store(true) }
			w.Stay = a.members.Memory.Stay
			w.Run(ctx)
		},
		Clear: a.resolving(reasons.InstanceEventAhead),
		Busy:  a.Ending.Load, // a drain keeps its deadline, and completes the hook that it began with
	}
}

func (a *Agent) metricsService(n *node.Node) service.Service {
	s := n.Config.Metrics
	return service.Service{
		Settings: s,
		Run: func(ctx context.Context) {
			if err := a.Metrics.Serve(ctx, s.Listen, a.Logger); err != nil {
				a.Logger.Warn("metrics are not served", "error", err)
			}
		},
		Clear: a.resolving(reasons.MetricsNotServed),
	}
}

func (a *Agent) ownNodeService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	api, name := n.API(), n.Want.Node
	return service.Service{
		Settings: []any{api, name},
		Run:      func(ctx context.Context) { a.FollowOwnNode(ctx, api, name, a.signals.reportNodeLost) },
	}
}

// registryService serves the store's images. It needs no file of the plan, so a restarted agent soon answers again.
func (a *Agent) registryService(n *node.Node) service.Service {
	c := &n.Config
	if !c.Images.OnDemand || !node.HasKubelet(n.Want) {
		return absent
	}

	s := &registry.Service{Address: plan.RegistryAddress(c, n.Facts.Instance), Recorder: a.Recorder, Logger: a.Logger,
		Own: func() *assets.Store { return a.services.Latest().Objects },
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

			next := a.services.Supervised()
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

func (a *Agent) preloadService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	loader := &preload.Loader{Base: a.Base, Current: &a.rollouts.Current, Addons: a.rollouts.Addons}
	return service.Service{Run: loader.Run}
}

// rolloutService follows the current node by itself. It must have no settings, because it is the service that updates the others.
func (a *Agent) rolloutService(*node.Node) service.Service {
	return service.Service{Run: func(ctx context.Context) {
		if a.rollouts.Run(ctx) != nil {
			a.restart()
		}
	}}
}
