package machine

import (
	"context"
	"fmt"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/etcdcheck"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/versions"
)

// prepare implements follower.Machine.Prepare. It finds out what a publication would change, and fetches its assets. It works like a
// read-only command, so the status and the store stay as they are.
func (m *Machine) prepare(ctx context.Context, id string) (change follower.Change, err error) {
	now := m.Current()
	ctx, cancel := context.WithTimeout(ctx, now.Config.Timeouts.Assets)
	defer cancel()

	reader := m.Loader.Detached()
	reader.Rollouts.ExpectSlowStore()
	next, err := reader.Planned(ctx, id, nil)
	if err != nil {
		return change, err
	}
	change.Rollout, change.Limit = next.Config.Rollout, max(now.Config.Timeouts.Unit, next.Config.Timeouts.Unit)
	if now.Config.Rollout.Mode != config.RolloutAuto {
		change.Rollout.Mode = now.Config.Rollout.Mode
	}
	settings := m.Services.ChangedSettings(now, next)
	if SamePlan(now, next) && len(settings) == 0 {
		return change, nil
	}

	if err := checkProxy(ctx, now, next); err != nil {
		return change, err
	}
	if len(settings) > 0 {
		if err := m.Loader.CheckStore(ctx, next); err != nil {
			return change, fmt.Errorf("with its settings the node could not read the next publication: %w", err)
		}
	}
	if err := checkEndpoints(ctx, now, next); err != nil {
		return change, err
	}
	if err := etcdcheck.CheckMove(ctx, m.Host.Read, now.Want, next.Want); err != nil {
		return change, err
	}
	if err := m.Rollouts.CheckDowngrade(ctx, m.Rollouts.On(now), m.Rollouts.On(next)); err != nil {
		return change, err
	}
	if err := next.Prefetch(ctx, next.Want); err != nil {
		return change, fmt.Errorf("its assets: %w", err)
	}
	preview, err := next.Engine.Preview(ctx, next.Want)
	change.What, change.Drain = summary(preview, settings), m.Rollouts.NeedsDrain(m.Rollouts.On(next))
	change.Touches, change.SparesEtcd = touches(preview, settings), sparesEtcd(preview, settings)
	change.MovesData = next.Runs.Kubernetes != "" && versions.StorageOf(&now.Config) != versions.StorageOf(&next.Config)
	change.Ahead = !isServer(next) && next.Version != next.Config.Kubernetes.Version
	services := cloudOf(next)
	change.Reach = func(ctx context.Context) []string { return reach.Answering(ctx, services, now.Clients) }
	return change, err
}
