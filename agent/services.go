package agent

import (
	"context"
	"sync"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/etcd/member"
	"rekindle/agent/facts"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/probe"
	"rekindle/agent/health/readiness"
	"rekindle/agent/images/preload"
	"rekindle/agent/join/podidentity"
	"rekindle/agent/join/signer"
	"rekindle/agent/kube"
	"rekindle/agent/lifecycle"
	"rekindle/agent/network/addresses"
	"rekindle/agent/network/overlay"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/status/reasons"
)

// stage says how far a boot has come, and so which services can run.
type stage int

const (
	stageLoaded  stage = iota // the configuration and the facts are known
	stageDrafted              // the plan is made; the volumes may come much later
	stagePlanned              // the volumes are mounted
	stageServing              // the machine has certificates: this plan's, or those of an earlier boot
	stagePlaced               // this plan's files are in place; its units and the API server may come much later
)

// The services that resumeDataServices may start before the boot does.
const (
	etcdServiceName      = "etcd maintenance"
	auditLogServiceName  = "audit log"
	ownNodeServiceName   = "node watch"
	lifecycleServiceName = "lifecycle"
)

// services describes a node's services up to a stage, in the order in which they start. To add one, see CONTRIBUTING.md.
func (a *Agent) services(n *node.Node, reached stage) (all []service.Service) {
	for _, row := range []struct {
		name     string
		from     stage
		describe func(*node.Node) service.Service
	}{
		{"launch hook", stageLoaded, a.launchService},
		{"watchdog", stageLoaded, a.watchdogService},
		{"condemned machines", stageDrafted, a.enderService},
		{"discovery", stagePlanned, a.discoveryService},
		{"registry", stagePlanned, a.registryService},
		{"metrics", stageServing, a.metricsService},
		{etcdServiceName, stageServing, a.etcdService},
		{auditLogServiceName, stageServing, a.auditLogService},
		{"new pods", stageServing, a.newPodsService},
		{"readiness", stageServing, a.readinessService},
		{ownNodeServiceName, stageServing, a.ownNodeService},
		{"pod network", stageServing, a.podNetworkService},
		{"overlay", stageServing, a.overlayService},
		{"controllers", stageServing, a.controllersService},
		{"pod identity", stageServing, a.podIdentityService},
		{"add-ons", stageServing, a.addonsService},
		{lifecycleServiceName, stageServing, a.lifecycleService},
		{"addresses", stageServing, a.addressesService},
		{"health", stageServing, a.healthService},
		{"boot guard", stageServing, a.guardService},
		{"join server", stageServing, a.joinService},
		{"add-on images", stagePlaced, a.preloadService},
		{"roll-outs", stagePlaced, a.rolloutService},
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
	hook, cloud := n.Config.Lifecycle.LaunchHook, n.Cloud() // the boot still changes n
	return service.Service{
		Settings: withCloud(n, hook),
		Run:      func(ctx context.Context) { a.launch.Run(ctx, cloud, hook) },
	}
}

func (a *Agent) discoveryService(n *node.Node) service.Service {
	s := finder.SettingsOf(n)
	signals := finder.Signals{
		Want:     func() *plan.Plan { return a.latest().Want },
		Claim:    a.signals.claim,
		Revision: a.rollouts.Revision,
		Titles:   a.signals.titles,
		Evidence: a.signals.evidence,
		Memory:   &a.members.Memory,
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { finder.Run(ctx, a.Base, n.Cloud(), s, signals) },
		Clear:    a.resolving(finder.Warnings...),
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

func (a *Agent) etcdService(n *node.Node) service.Service {
	s := member.SettingsOf(n)
	if len(s.Members) == 0 {
		return absent
	}

	lock := func(ctx context.Context, what []string) (func(context.Context, error) error, error) {
		return a.rollouts.MaintenanceLock(a.rollouts.On(a.latest())).Take(ctx, what)
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { a.members.On(n).Run(ctx, lock) },
		Clear:    func() { a.members.ClearWarnings(s) },
	}
}

// newPodsService has no settings: each apply gives it its podTarget.
func (a *Agent) newPodsService(*node.Node) service.Service {
	return service.Service{Run: a.newPods.Run}
}

func (a *Agent) podTarget(n *node.Node) newpod.Target {
	api := n.API()
	return newpod.Target{Want: n.Want, Registers: n.Registers(), Service: probe.ServiceAddress(n.Services),
		Client: func() (*kube.Client, error) { return a.Client(api, kube.NodeConfig) }}
}

func (a *Agent) readinessService(n *node.Node) service.Service {
	s := readiness.SettingsOf(n)
	w := a.readiness.Watcher(s, n.Want)
	return service.Service{Settings: s, Begin: w.Begin, Run: w.Run}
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

func (a *Agent) podNetworkService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	r := &podnet.Reconciler{Node: n.Want.Node, Host: a.Host, Recorder: a.Recorder, Logger: a.Logger,
		Network: a.signals.network, Own: a.OwnNode, Applied: a.Applied, Pods: a.signals.pods, Configured: a.podCapacity}
	return service.Service{Settings: r.Node, Run: r.Run, Clear: a.resolving(reasons.PodNetworkMissing)}
}

// podCapacity returns how many nodes the pod networks hold, by the configuration that the services run with.
func (a *Agent) podCapacity() config.PodCapacity {
	n, _, _ := a.supervised.Get()
	if n == nil {
		return config.PodCapacity{}
	}
	return n.Config.PodCapacity()
}

func (a *Agent) overlayService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	s := overlay.Settings{Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID, Addresses: n.Addresses(), Gossip: n.Gossips(),
		GossipPort: n.Config.Discovery.Gossip.Port, JoinPort: n.Config.Join.Port}
	granted := func() []overlay.Node {
		evidence, _, _ := a.signals.evidence.Get()
		return overlay.Granted(evidence)
	}
	r := &overlay.Reconciler{Settings: s, Host: a.Host, Recorder: a.Recorder, Logger: a.Logger,
		Pods: a.signals.pods, Others: a.Others, Granted: granted, Claim: a.signals.claim}
	return service.Service{Settings: s, Run: r.Run, Clear: a.resolving(reasons.OverlayOff)}
}

// controllersService labels a master's Node, and runs what only the leading master does.
func (a *Agent) controllersService(n *node.Node) service.Service {
	api, secrets, replaces := n.API(), kms.SettingsOf(n), n.Config.Health.Does(config.HealthReplace)
	if api.Own == "" || !node.HasKubelet(n.Want) {
		return absent
	}

	cloud := n.Cloud()
	signals := nodecontroller.Signals{Observe: a.observeNodes, Titles: a.signals.titles, Memory: &a.members.Memory}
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
	a.signals.leading.Observe(ctx, all, instances)

	roles := map[string]string{}
	for name, instance := range instances {
		roles[name] = instance.Role
	}
	own, _, _ := a.signals.pods.Get()
	a.bulletins.Observe(ctx, bulletin.Nodes{All: all, Roles: roles, Capacity: a.podCapacity(), Overlay: own.Mode == facts.ModeOverlay})
}

func (a *Agent) podIdentityService(n *node.Node) service.Service {
	s, needed := podidentity.SettingsOf(n)
	if !needed {
		return absent
	}
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { podidentity.Run(ctx, a.Base, n.Cloud(), s) },
	}
}

func (a *Agent) addonsService(n *node.Node) service.Service {
	s, applies := addons.SettingsOf(n)
	if !applies {
		return absent
	}

	applier := &addons.Applier{Base: a.Base, Stable: &a.rollouts.Stable}
	return service.Service{Settings: s, Run: a.inService(func(ctx context.Context) { applier.Run(ctx, s) })}
}

func (a *Agent) preloadService(n *node.Node) service.Service {
	if !node.HasKubelet(n.Want) {
		return absent
	}

	loader := &preload.Loader{Base: a.Base, Current: &a.rollouts.Current, Addons: a.rollouts.Addons}
	return service.Service{Run: loader.Run}
}

func (a *Agent) lifecycleService(n *node.Node) service.Service {
	s := lifecycle.SettingsOf(n)
	server := lifecycle.Server{
		Announce:  func(ctx context.Context) error { return a.members.On(a.latest()).Announce(ctx) },
		StepAside: a.master.Step,
		Save:      func(ctx context.Context) error { return a.members.On(a.latest()).Save(ctx) },
		Leave: func(ctx context.Context, terminated bool) error {
			return a.members.On(a.latest()).Leave(ctx, terminated)
		},

		SaveAuditLog: a.finishAuditLog,
	}
	return service.Service{
		Settings: withCloud(n, s),
		Begin:    func() { a.heedsNotices.Store(true) },
		Run: func(ctx context.Context) {
			w := lifecycle.New(a.Base, n.Cloud(), s, server)
			w.ReleaseAddress = func(ctx context.Context) error { return addresses.Release(ctx, n.Cloud(), a.latest().Config.Addresses) }
			w.RestartAgent = func() { a.signals.restartAsked.Store(true) }
			w.Stay = a.members.Memory.Stay
			w.Run(ctx)
		},
		Clear: a.resolving(reasons.InstanceEventAhead),
		Busy:  a.Ending.Load, // a drain keeps its deadline, and completes the hook that it began with
	}
}

func (a *Agent) addressesService(n *node.Node) service.Service {
	s := n.Config.Addresses
	return service.Service{
		Settings: withCloud(n, s),
		Run:      func(ctx context.Context) { addresses.Run(ctx, a.Base, n.Cloud(), s) },
		Clear:    a.resolving(addresses.Warnings...),
	}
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

// rolloutService follows the current node by itself. It must have no settings, because it is the service that updates the others.
func (a *Agent) rolloutService(*node.Node) service.Service {
	return service.Service{Run: func(ctx context.Context) {
		if a.rollouts.Run(ctx) != nil {
			a.restart()
		}
	}}
}
