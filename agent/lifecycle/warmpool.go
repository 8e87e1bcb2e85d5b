package lifecycle

import (
	"context"
	"strings"
	"time"

	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/progress"
	"rekindle/agent/sleep"
)

// warmPoolPollInterval is how often an instance in a warm pool polls its target lifecycle state.
const warmPoolPollInterval = 5 * time.Second

const warmedPrefix = "Warmed:"

// InWarmPool reports whether this instance is on its way into a warm pool, or in one.
func InWarmPool(n *node.Node) bool {
	return strings.HasPrefix(n.Facts.Instance.TargetLifecycleState, warmedPrefix)
}

// AwaitService prefetches assets, which survive a stop, and waits until the group takes the instance from the warm pool into service.
// Joining earlier would leave a NotReady Node in the cluster and, for a master, a stopped etcd member.
func (l *Launch) AwaitService(ctx context.Context, n *node.Node) error {
	state := n.Facts.Instance.TargetLifecycleState
	want, err := n.Plan(n.Config)
	if err != nil {
		return err
	}
	if err := n.Prefetch(ctx, want); err != nil {
		return err
	}
	l.Spawn(func(ctx context.Context) { CompleteWarmPoolHook(ctx, l.Base, n) })
	l.Logger.Info("in a warm pool: this node joins the cluster once it is in service", "state", state, "assets", len(want.Assets))
	defer progress.Waiting(ctx, "warm pool", "the Auto Scaling group to take this instance into service: it is heading to "+state)()
	for strings.HasPrefix(state, warmedPrefix) {
		if sleep.For(ctx, warmPoolPollInterval) != nil {
			return context.Cause(ctx)
		}
		if now, err := facts.NewMetadata(n.Meta).TargetLifecycleState(ctx); err == nil {
			state = now
		}
	}
	return nil
}
