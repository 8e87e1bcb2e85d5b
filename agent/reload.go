package agent

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/reasons"
	"rekindle/agent/restart"
)

// ErrRestart means that the caller must restart the agent so that it picks up another edition of the store.
var ErrRestart = errors.New("the agent restarts with another edition of the store")

// needsReload reports whether the agent should restart because the store's edition changes this node's plan. It ignores an unusable
// edition, since an agent that fails at startup would leave the node unmanaged.
func (a *Agent) needsReload(ctx context.Context, n *node.Node) bool {
	if n.Config.Rollout.Mode != config.RolloutAuto {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Assets)
	defer cancel()
	objects, err := a.restarts.OpenStore(ctx, n)
	if err == nil && (objects.State().Stale != "" || objects.State().Unverified) {
		return false // a file-by-file upload may be incomplete
	}
	edition := ""
	if err == nil {
		edition = restart.Edition(objects)
		a.restarts.ForgetRefused(ctx, n, edition)
	}
	if edition != "" && edition == n.Seen {
		a.Recorder.Resolve(reasons.ChangeUnusable) // the change was reverted
		return false
	}
	changed := false
	if err == nil {
		changed, err = a.planChanged(ctx, n)
		changed = changed || n.Objects.State().Refused != "" // a node that rolled back moves on to the current edition
	}
	switch {
	case ctx.Err() != nil, errors.Is(err, errWindowClosed):
	case err != nil:
		a.Recorder.SetWarnings(reasons.ChangeUnusable, "", reasons.Message(err))
	default:
		a.Recorder.Resolve(reasons.ChangeUnusable)
		n.Seen = edition
	}
	return changed && err == nil
}

// errWindowClosed means that the rollout window is closed.
var errWindowClosed = errors.New("the window is closed")

// planChanged reports whether a restarted agent would get a different plan or configuration. If so, it prefetches the assets.
func (a *Agent) planChanged(ctx context.Context, n *node.Node) (bool, error) {
	next, err := a.load(ctx)
	if err != nil {
		return false, err
	}
	if next.Config.Rollout.Mode != config.RolloutAuto {
		return false, nil
	}
	if !next.Config.Rollout.Open(time.Now()) {
		return false, errWindowClosed
	}
	want, err := a.plan(ctx, next)
	if err != nil || reflect.DeepEqual(next.Config, n.Config) && digest(want) == digest(n.Want) {
		return false, err
	}
	if err := next.Prefetch(ctx, want); err != nil {
		return false, fmt.Errorf("its assets: %w", err)
	}
	a.Logger.Info("a new edition is published: the agent restarts and applies it in this node's turn")
	return true, nil
}
