package agent

import (
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/lifecycle"
	"rekindle/agent/load"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
)

// inWarmPool reports whether the instance is in a warm pool, or on its way there. It may add the target lifecycle state to n's facts.
func (a *Agent) inWarmPool(ctx context.Context, n *node.Node, running bool) bool {
	return a.launch.InWarmPool(ctx, n.Cloud(), n.Config.Lifecycle.LaunchHook, &n.Facts.Instance.TargetLifecycleState, running)
}

// awaitService fetches the assets, which survive a stop, and waits until the instance leaves the warm pool.
func (a *Agent) awaitService(ctx context.Context, n *node.Node) error {
	want, err := n.Plan(n.Config)
	if err != nil {
		return err
	}
	a.readAhead(want, n.Facts.Machine)
	if err := n.Prefetch(ctx, want); err != nil {
		return err
	}
	return a.launch.AwaitService(ctx, n.Cloud(), n.Config.Lifecycle.LaunchHook, len(want.Assets))
}

// abandonTimeout bounds one attempt to abandon the launch. A later failed boot tries again.
const abandonTimeout = time.Minute

// abandonLaunch has the Auto Scaling group replace an instance whose launch settings cannot work. The launch hook's name comes from the
// readable part of the configuration. Without the name, the hook is left to time out.
func (a *Agent) abandonLaunch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(progress.WithWaits(ctx, a.Recorder), abandonTimeout)
	defer cancel()
	if err := a.abandon(ctx); err != nil {
		a.Logger.Warn("this instance cannot become a node, and cannot notify its Auto Scaling group: the launch hook has to time out", "error", err)
	}
}

func (a *Agent) abandon(ctx context.Context) error {
	member, err := a.loader.GroupMember(ctx)
	if err != nil {
		return err
	}
	if member.Hooks.LaunchHook == "" {
		return errors.New("no readable configuration layer sets lifecycle.launchHook")
	}
	lifecycle.Abandon(ctx, member, a.Logger)
	return nil
}

// endUnbooted completes the termination hook if the group terminates the instance before the agent's services run.
func (a *Agent) endUnbooted(ctx context.Context) {
	unbooted := lifecycle.Unbooted{
		Metadata: a.loader.IMDS(),
		HasPods:  a.rollouts.Running(),
		Booted:   a.services.HeedsNotices.Load,
		HoldBack: a.members.Memory.HoldBack,
		Member:   a.loader.GroupMember,
		Logger:   a.Logger,
	}
	unbooted.Run(ctx)
}

// goesLast reports whether a new server has to let the other groups get its AMI first. running says that the machine has booted before.
func (a *Agent) goesLast(ctx context.Context, n *node.Node, running bool) bool {
	isNew := !running && a.rollouts.Follower.Accepted() == "" && a.services.Supervised() == nil
	mayWait := n.Config.Lifecycle.LaunchHook != "" && !a.Once
	return isNew && mayWait && load.HoldsKeys(n.Role) && a.launch.MayWaitForPools(ctx, n.Cloud())
}

// succeeds implements member.Candidate.Succeeds. It needs both hooks: with them, the old master serves until this one does, and
// leaves etcd before it is terminated.
func (a *Agent) succeeds(ctx context.Context, voter string) bool {
	n := a.services.Latest()
	hasHooks := n.Config.Lifecycle.LaunchHook != "" && n.Config.Lifecycle.TerminationHook != ""
	return hasHooks && n.API().Own != "" && a.launch.Succeeds(ctx, n.Cloud(), voter)
}

// isProved implements member.Candidate.IsProved. With a launch hook it asks for all that readiness needs, because the group terminates
// a master that is never ready. A node without an API server has only its member to prove.
func (a *Agent) isProved(ctx context.Context) bool {
	n := a.services.Latest()
	switch {
	case n.API().Own == "", !a.Recorder.Snapshot().Boot.Ready.IsZero():
		return true
	case n.Config.Lifecycle.LaunchHook == "", member.IsSpared(a.Host, n.Want): // events may wait for a master that waits for this one
		return a.APIHealthy(ctx, n.Want) == nil
	}
	return !slices.ContainsFunc(a.machine.Failures(ctx, n), func(f readiness.Failure) bool { return !f.Minor })
}
