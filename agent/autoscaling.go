package agent

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/lifecycle"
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
