package agent

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/etcd/member"
	"rekindle/agent/join/signer"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/volumes"
)

// cause says why a plan is applied.
type cause int

const (
	causeBoot cause = iota // the services start as the apply proceeds
	causeResync
	causeTurn
	causeWayBack
)

// inTurn reports whether a trial waits for the etcd members, so that the apply does not.
func (c cause) inTurn() bool { return c == causeTurn || c == causeWayBack }

// sync applies n's plan. Once its files are in place, n is the current node. The caller holds a.applying.
func (a *Agent) sync(ctx context.Context, n *node.Node, why cause) error {
	n.Engine.RestartLock = a.restartLock(n)
	return a.syncLocked(ctx, n, why)
}

// syncLocked is sync with the restart lock that n's engine has.
func (a *Agent) syncLocked(ctx context.Context, n *node.Node, why cause) (err error) {
	start := time.Now()
	if err = a.volumes.Mount(ctx, volumes.SettingsOf(n)); err != nil { // before anything checks for existing data
		return err
	}

	shared, placed := n.Copy(), false
	n.Engine.Placed = func() {
		if err := kubelet.RemoveStaleState(ctx, a.Base, n.Want, n.Facts.Machine); err != nil {
			a.Logger.Warn("cannot check the kubelet's CPU and memory manager state", "error", err)
		}
		placed = true
		a.newPods.Placed(a.podTarget(shared))
		a.makeCurrent(shared)
		if why == causeBoot { // joining nodes need not wait for this node's units
			a.supervise(shared, stagePlaced)
		}
	}
	n.Engine.Ended = func(report apply.Report, err error) {
		if placed { // before the waits for health and for etcd, which need the result of a new pod
			a.newPods.Applied(report, err)
		}
	}
	if why == causeBoot {
		a.superviseEarly(shared)
	}

	n.Engine.Returning = why == causeWayBack || why == causeBoot && a.bootsBack
	n.Report, err = a.applyPlan(ctx, n, why)
	n.Engine.Ended = nil                                       // confirmEtcd changes nothing that pods need
	if cutOff := a.rehearse(ctx, n, why, err); cutOff != nil { // first, because confirmEtcd needs the store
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
	a.reportWayBack()
	a.reportUnits(ctx, n.Want)
	a.reportRenewals(n.Report)
	a.Recorder.Applied(digest(n.Want), time.Since(start), changed(n.Report)...)
	return err
}

// applyPlan applies n's plan. A turn applies it whole or not at all, so it does not start etcd main ahead of events.
func (a *Agent) applyPlan(ctx context.Context, n *node.Node, why cause) (apply.Report, error) {
	if why.inTurn() {
		return n.Engine.Apply(ctx, n.Want)
	}
	return a.preparer(n).Apply(ctx, n.Engine, n.Want)
}

func (a *Agent) preparer(n *node.Node) member.Preparer {
	return member.Preparer{Reconciler: a.members.Reconciler(n.Inputs)}
}

// superviseEarly starts the services that need not wait for a boot's files.
func (a *Agent) superviseEarly(n *node.Node) {
	if a.current() == nil {
		a.signals.network.Set(n.Want.Network, nil)
	}

	reached := stagePlanned
	if signer.Served(a.Base) {
		reached = stageServing
	}
	a.supervise(n, reached)
}

// makeCurrent hands a node whose files are in place to the background loops. Nothing may change it afterwards.
func (a *Agent) makeCurrent(n *node.Node) {
	a.rollouts.Current.Set(n, nil)
	a.signals.network.Set(n.Want.Network, nil)
}

// confirmEtcd confirms the etcd members. It applies the plan again if a member's configuration was only for its first start: one with
// state "new", or with the members that it joined. It also does so if the API server has done without events.
func (a *Agent) confirmEtcd(ctx context.Context, n *node.Node) (err error) {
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
