package lifecycle

import (
	"context"
	"strings"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

const (
	// warmPoolPollInterval is how often an instance in a warm pool polls its target lifecycle state.
	warmPoolPollInterval = 5 * time.Second
	// stateAppearsWithin is how long a group's new instance waits for its target lifecycle state, which may appear after the boot has
	// begun. Less lets an instance that is meant for the warm pool join the cluster. More delays every boot where the key never appears.
	stateAppearsWithin = 30 * time.Second
)

// InWarmPool reports whether this instance is on its way into a warm pool, or in one. It fills in the target lifecycle state if it has to
// wait for it. hook is the launch hook, and running says that the machine has booted before.
func (l *Launch) InWarmPool(ctx context.Context, cloud node.Cloud, hook string, state *string, running bool) bool {
	if *state == "" && inGroup(cloud.Tags, hook) && !running && !l.awaitedState {
		l.awaitedState = true
		*state = awaitState(ctx, cloud.Meta)
	}
	if terminates(*state) { // its member may have left etcd before the agent restarted
		l.HoldBack()
	}
	return strings.HasPrefix(*state, stateWarmed)
}

// inGroup reports whether a group has launched the instance. Without tags, only a configured hook suggests that.
func inGroup(tags map[string]string, hook string) bool {
	return tags[aws.GroupTag] != "" || len(tags) == 0 && hook != ""
}

// awaitState returns the target lifecycle state, or "" if it does not appear.
func awaitState(ctx context.Context, from metadata) (state string) {
	ctx, cancel := context.WithTimeout(ctx, stateAppearsWithin)
	defer cancel()
	defer progress.Waiting(ctx, "imds: "+groupKey, "the Auto Scaling group to say whether this instance goes into service")()
	for state == "" && sleep.About(ctx, time.Second/2) == nil {
		state = targetState(ctx, from)
	}
	return state
}

// targetState returns the target lifecycle state, or "" if it is unknown.
func targetState(ctx context.Context, from metadata) string {
	state, _ := facts.NewMetadata(from).TargetLifecycleState(ctx)
	return state
}

// InStandby reports whether the instance's group has it in Standby. It returns false if the metadata service does not say.
func InStandby(ctx context.Context, from facts.IMDS) bool { return targetState(ctx, from) == "Standby" }

// AwaitService waits until the group takes the instance from the warm pool into service. Joining earlier would leave a NotReady Node in
// the cluster and, for a master, a stopped etcd member. fetched is the number of assets that the node has by now.
func (l *Launch) AwaitService(ctx context.Context, cloud node.Cloud, hook string, fetched int) error {
	state := cloud.Instance.TargetLifecycleState
	if err := l.Host.Remove(launchedPath); err != nil { // the launch hook opens again
		return err
	}

	pooled, leave := context.WithCancel(ctx)
	defer leave()
	l.Spawn(func(context.Context) { l.completePoolHook(pooled, cloud, hook, cloud.Meta) })
	l.Logger.Info("in a warm pool: this node joins the cluster once it is in service", "state", state, "assets", fetched)
	defer progress.Waiting(ctx, "warm pool", "the Auto Scaling group to take this instance into service: it is heading to "+state)()
	for state == "" || strings.HasPrefix(state, stateWarmed) {
		if sleep.About(ctx, warmPoolPollInterval) != nil {
			return context.Cause(ctx)
		}
		state = targetState(ctx, cloud.Meta)
	}
	return nil
}

// completePoolHook completes the launch hook of an instance that enters a warm pool. The same hook opens again when the group puts the
// instance into service, and must then wait for the node. Only a known state tells the two apart.
func (l *Launch) completePoolHook(ctx context.Context, cloud node.Cloud, name string, from metadata) {
	hook := hookOf(l.Base, cloud, name)
	if hook == nil {
		return
	}
	hook.opensWithin = launchOpensWithin
	hook.due = func(ctx context.Context) bool {
		state := targetState(ctx, from)
		for state == "" && sleep.About(ctx, warmPoolPollInterval) == nil {
			state = targetState(ctx, from)
		}
		return strings.HasPrefix(state, stateWarmed) && !terminates(state)
	}
	hook.complete(ctx, resultContinue)
}
