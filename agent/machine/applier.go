package machine

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/probe"
	"rekindle/agent/join/signer"
	"rekindle/agent/kube"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/node/sysctl"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/volumes"
	"rekindle/internal/latest"
)

// Applier applies plans. Its callers hold the ApplyLock. All fields are required.
type Applier struct {
	*node.Base
	Volumes      *volumes.Manager
	Members      *member.Members
	NewPods      *newpod.Prober
	Services     *Services
	ControlPlane *ControlPlane
	Rehearser    *Rehearser
	Network      *latest.Value[*plan.Network] // each apply sets it, for the pod network's service
	Started      *latest.Value[*plan.Plan]    // the same, once the units have started; Applied follows after the rehearsal
}

// Boot applies the plan of a boot. The services start as the apply proceeds.
func (a *Applier) Boot(ctx context.Context, n *node.Node, boot Boot) error {
	if boot.GoesBack {
		a.restoreKernel(ctx, n)
	}
	if err := sysctl.Remember(ctx, a.Host, n.Want); err != nil {
		a.Logger.Warn("cannot save the kernel's settings for a way back", "error", err)
	}
	return a.apply(ctx, n, occasion{cause: causeBoot, boot: boot})
}

// Reapply applies the plan of the publication that the node runs already, for a resync.
func (a *Applier) Reapply(ctx context.Context, n *node.Node) error {
	return a.apply(ctx, n, occasion{cause: causeResync})
}

// apply applies n's plan. Once the plan's files are in place, n is the current node.
func (a *Applier) apply(ctx context.Context, n *node.Node, why occasion) error {
	n.Engine.RestartLock = a.ControlPlane.restartLock(n)
	return a.applyWithEngineLock(ctx, n, why)
}

// applyWithEngineLock is apply with the restart lock that n's engine has.
func (a *Applier) applyWithEngineLock(ctx context.Context, n *node.Node, why occasion) (err error) {
	start := time.Now()
	if err = a.Volumes.Mount(ctx, volumes.SettingsOf(n)); err != nil { // before anything checks for existing data
		return err
	}

	shared, placed := n.Copy(), false
	n.Engine.Placed = func() {
		if err := kubelet.RemoveStaleState(ctx, a.Base, n.Want, n.Facts.Machine); err != nil {
			a.Logger.Warn("cannot check the kubelet's CPU and memory manager state", "error", err)
		}
		placed = true
		a.NewPods.Placed(a.podTarget(shared))
		a.makeCurrent(shared)
		if why.cause == causeBoot { // joining nodes need not wait for this node's units
			a.Services.Update(shared, StagePlaced)
		}
	}
	n.Engine.Ended = func(report apply.Report, err error) {
		if placed { // before the waits for health and for etcd, which need the result of a new pod
			a.NewPods.Applied(report, err)
			a.Started.Set(n.Want, nil)
		}
	}
	if why.cause == causeBoot {
		a.superviseEarly(shared)
	}

	n.Engine.Returning = why.cause == causeWayBack || why.cause == causeBoot && why.boot.GoesBack
	n.Report, err = a.applyPlan(ctx, n, why)
	n.Engine.Ended = nil                                                   // confirmEtcd changes nothing that pods need
	if cutOff := a.Rehearser.afterApply(ctx, n, why, err); cutOff != nil { // first, because confirmEtcd needs the store
		err = cutOff
	}
	reason, _ := reasons.Of(err)
	switch {
	case why.inTurn():
	case err == nil:
		err = a.confirmEtcd(ctx, n)
	case reason == reasons.UnitFailed:
		a.preparer(n).SpareAPI(ctx, n.Engine, n.Want)
	}
	if placed {
		a.Applied.Set(n.Want, nil)
		a.Recorder.SetWarnings(reasons.LeftoverNotRemoved, "", n.Report.Leftovers...)
	}
	a.Rehearser.reportWayBack()
	a.reportUnits(ctx, n.Want)
	a.reportRenewals(n.Report)
	a.Recorder.Applied(digest(n.Want), time.Since(start), changed(n.Report)...)
	return err
}

// applyPlan runs the engine. A turn applies the plan whole or not at all, so it does not start etcd main ahead of etcd events.
func (a *Applier) applyPlan(ctx context.Context, n *node.Node, why occasion) (apply.Report, error) {
	if why.inTurn() {
		return n.Engine.Apply(ctx, n.Want)
	}
	return a.preparer(n).Apply(ctx, n.Engine, n.Want)
}

func (a *Applier) preparer(n *node.Node) member.Preparer {
	return member.Preparer{Reconciler: a.Members.Reconciler(n.Inputs)}
}

// superviseEarly starts the services that need not wait for a boot's files.
func (a *Applier) superviseEarly(n *node.Node) {
	if now, _, _ := a.Services.Current.Get(); now == nil {
		a.Network.Set(n.Want.Network, nil)
	}

	reached := StagePlanned
	if signer.Served(a.Base) {
		reached = StageServing
	}
	a.Services.Update(n, reached)
}

// makeCurrent hands a node whose files are in place to the background loops. Nothing may change n afterwards.
func (a *Applier) makeCurrent(n *node.Node) {
	a.Services.Current.Set(n, nil)
	a.Network.Set(n.Want.Network, nil)
}

// confirmEtcd confirms the etcd members. It applies the plan again if a member's configuration was only for its first start: with state
// "new", or with the members that it joined. It also applies the plan again if the API server has run without etcd events.
func (a *Applier) confirmEtcd(ctx context.Context, n *node.Node) (err error) {
	if len(n.Want.Etcd) == 0 {
		return nil
	}
	ctx, span := progress.Step(ctx, "etcd: confirm")
	defer func() { span.Done(err) }()
	first := false
	for _, member := range n.Want.Etcd {
		ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Etcd)
		confirmed, err := a.preparer(n).ConfirmSparing(ctx, n.Engine, n.Want, member)
		cancel()
		if err != nil {
			return err
		}
		// The member's watcher may have confirmed it already.
		first = first || confirmed || slices.ContainsFunc(n.Report.Changes, func(c apply.Change) bool { return c.Name == member.ConfigPath })
	}
	if !first && !member.IsSpared(n.Engine.Host, n.Want) {
		return nil
	}
	more, err := n.Engine.Apply(ctx, n.Want)
	n.Report.Changes = append(n.Report.Changes, more.Changes...)
	return err
}

func (a *Applier) podTarget(n *node.Node) newpod.Target {
	api := n.API()
	return newpod.Target{Want: n.Want, Registers: n.Registers(), Service: probe.ServiceAddress(n.Services),
		Client: func() (*kube.Client, error) { return a.Client(api, kube.NodeConfig) }}
}

// restoreKernel takes back the kernel settings that n's plan does not have.
func (a *Applier) restoreKernel(ctx context.Context, n *node.Node) {
	if err := sysctl.Restore(ctx, a.Host, a.Units, n.Want); err != nil {
		a.Logger.Warn("cannot restore the kernel's settings", "error", err)
	}
}
