package agent

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/join/signer"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/progress"
)

// sync applies n's plan. Once its files are in place, n is the current node. With confirm it also waits for the etcd members. The caller
// holds a.applying.
func (a *Agent) sync(ctx context.Context, n *node.Node, confirm bool) error {
	n.Engine.RestartLock = a.rollouts.RestartLock(n)
	return a.syncLocked(ctx, n, confirm)
}

// syncLocked is sync with the restart lock that n's engine has.
func (a *Agent) syncLocked(ctx context.Context, n *node.Node, confirm bool) (err error) {
	start := time.Now()
	if err = a.volumes.Mount(ctx, n); err != nil { // before anything checks for existing data
		return err
	}

	shared, placed := n.Copy(), false
	n.Engine.Placed = func() {
		if err := kubelet.RemoveStaleState(ctx, a.Base, n); err != nil {
			a.Logger.Warn("cannot check the kubelet's CPU and memory manager state", "error", err)
		}
		placed = true
		a.makeCurrent(shared)
		a.startServices(shared)
		a.startFollowing()
	}
	if !a.Once {
		a.discoveryOnce.Do(func() {
			a.Network.Set(n.Want.Network, nil)
			finder.Start(a.Base, shared)
		})
	}
	if (&signer.Signer{Base: a.Base}).Served() {
		a.startServices(shared)
	}

	n.Report, err = n.Engine.Apply(ctx, n.Want)
	if err == nil && confirm {
		err = a.confirmEtcd(ctx, n)
	}
	if placed {
		a.Applied.Set(n.Want, nil)
	}
	a.reportUnits(ctx, n.Want)
	a.reportRenewals(n.Report)
	a.Recorder.Applied(digest(n.Want), time.Since(start), changed(n.Report)...)
	return err
}

// makeCurrent hands a node whose files are in place to the background loops. Nothing may change it afterwards.
func (a *Agent) makeCurrent(n *node.Node) {
	a.rollouts.Current.Set(n, nil)
	a.Network.Set(n.Want.Network, nil)
}

// startFollowing starts the node's part in roll-outs, once.
func (a *Agent) startFollowing() {
	if a.Once {
		return
	}
	a.followOnce.Do(func() {
		a.Spawn(func(ctx context.Context) {
			if a.rollouts.Run(ctx) != nil {
				a.restart()
			}
		})
	})
}

// confirmEtcd confirms the etcd members. It applies the plan again if a member's configuration was only for its first start: one with
// state "new", or with the members that it joined.
func (a *Agent) confirmEtcd(ctx context.Context, n *node.Node) (err error) {
	if len(n.Want.Etcd) == 0 {
		return nil
	}
	ctx, span := progress.Step(ctx, "etcd: confirm")
	defer func() { span.Done(err) }()
	first := false
	for _, member := range n.Want.Etcd {
		ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Etcd)
		confirmed, err := n.Reconciler.Confirm(ctx, member)
		cancel()
		if err != nil {
			return err
		}
		// The member's watcher may have confirmed it already.
		first = first || confirmed || slices.ContainsFunc(n.Report.Changes, func(c apply.Change) bool { return c.Name == member.ConfigPath })
	}
	if !first {
		return nil
	}
	more, err := n.Engine.Apply(ctx, n.Want)
	n.Report.Changes = append(n.Report.Changes, more.Changes...)
	return err
}
