package machine

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/images"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/node/sysctl"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// applyPublication implements follower.Machine.Apply. The services keep their settings until the machine has the new plan. The services
// whose settings differ then restart.
func (m *Machine) applyPublication(ctx context.Context, id string, back bool) error {
	defer m.resyncIfChanged(m.Current())
	unlock := m.Applying.lockForSwitch()
	defer unlock()

	ctx = progress.WithWaits(ctx, m.Recorder)
	m.Recorder.Resolve(reasons.ConfigWarning)
	if back {
		return m.goBack(ctx, id)
	}

	was := m.Current()
	err := m.goForward(ctx, was, id)
	failed, applied := errors.AsType[*apply.Error](err)
	unchanged := m.Current() == was && (!applied || failed.Harmless)
	if err != nil && unchanged {
		m.Loader.ReportPublication(was)
		m.Resync()
		return fmt.Errorf("%w; %w", err, follower.ErrUnchanged)
	}
	return err
}

// resyncIfChanged asks for a resync if the settings of an apply have changed, such as the interval of resyncs.
func (m *Machine) resyncIfChanged(was *node.Node) {
	if !reflect.DeepEqual(applySettings(was), applySettings(m.Current())) {
		m.Resync()
	}
}

// goForward switches to a new publication. Outside a turn, the publication must leave the node as it is.
func (m *Machine) goForward(ctx context.Context, was *node.Node, id string) error {
	loading, cancel := context.WithTimeout(ctx, was.Config.Timeouts.Assets)
	defer cancel()
	next, err := m.Loader.Planned(loading, id, rollout.ReserveKey)
	if err != nil {
		return err
	}

	if !m.Rollouts.Follower.InTurn() {
		if !SamePlan(was, next) || len(m.Services.ChangedSettings(was, next)) > 0 {
			return errors.New("it changes this node after all")
		}
		m.Applier.makeCurrent(next)
		return nil
	}

	if err := m.Rollouts.BackUpBefore(ctx, m.Rollouts.On(was), m.Rollouts.On(next)); err != nil {
		return err
	}
	if err := sysctl.Remember(ctx, m.Host, next.Want); err != nil {
		return err
	}
	if err := m.Rollouts.BeginDowngrade(ctx, m.Rollouts.On(was), m.Rollouts.On(next)); err != nil {
		return err
	}
	m.previous, m.leaving = was, ""
	m.Applier.Rehearser.forgetReboot()
	if err := m.switchTo(ctx, was, next, causeTurn); err != nil {
		return err
	}

	if m.Services.NeedsRestart(next) {
		return follower.ErrRestart
	}
	m.Services.Update(m.Current(), StagePlaced)
	return nil
}

// goBack returns to a publication. If this agent has run the publication before, it needs neither the store nor AWS.
func (m *Machine) goBack(ctx context.Context, id string) (err error) {
	was, next := m.Current(), m.previous
	if next == nil || next.Objects.Publication().ID != id {
		if next, err = m.Loader.Publication(ctx, id); err != nil {
			return err
		}
	}
	next = next.Copy()
	if next.Want, err = m.Loader.Plan(ctx, next, rollout.ReserveKey); err != nil {
		return err
	}

	m.Applier.restoreKernel(ctx, next)
	if m.Services.NeedsRestart(next) {
		return follower.ErrRestart
	}

	if from := was.Objects.Publication().ID; from != id {
		m.leaving = from
	}
	m.Services.Update(next.Copy(), StagePlaced) // first, because the apply may need the services to reach the masters
	m.Loader.ReportPublication(next)
	return m.switchTo(ctx, was, next, causeWayBack)
}

// switchTo applies another publication's plan. New images are imported first, or their pods would be down in the meantime.
func (m *Machine) switchTo(ctx context.Context, was, next *node.Node, why cause) (err error) {
	defer func() {
		if m.Current() != was {
			m.Readiness.Resynced(err)
		}
	}()

	if !reflect.DeepEqual(imagesOf(was.Want), imagesOf(next.Want)) {
		first := next.Copy()
		first.Want = withExclusivePods(next.Want)
		first.Engine.RestartLock = rollout.LockFunc(func(context.Context, []string) (func(context.Context, error) error, error) {
			return nil, apply.ErrQueued
		})
		if err := m.Applier.applyWithEngineLock(ctx, first, occasion{cause: why}); err != nil && !errors.Is(err, apply.ErrNoRestartLock) {
			return err
		}
	}
	return m.Applier.apply(ctx, next, occasion{cause: why})
}

// UpdateServices follows a resync that has applied the whole plan. A service may have been busy during the turn, or the turn may have
// ended early. The caller holds Applying.
func (m *Machine) UpdateServices() {
	n := m.Current()
	switch {
	case m.leaving != "" && m.leaving == n.Objects.Publication().ID: // the services have gone back already
	case m.Services.NeedsRestart(n):
		m.Services.Restart()
	default:
		m.Services.Update(n, StagePlaced)
	}
}

func imagesOf(want *plan.Plan) []plan.Asset {
	return slices.DeleteFunc(slices.Clone(want.Assets), func(asset plan.Asset) bool { return path.Dir(asset.Path) != images.Dir })
}

// withExclusivePods returns a plan in which no running static pod changes without the restart lock.
func withExclusivePods(want *plan.Plan) *plan.Plan {
	copied := *want
	copied.Files = slices.Clone(want.Files)
	for i, f := range copied.Files {
		if path.Dir(f.Path) == kubelet.ManifestDir {
			copied.Files[i].Exclusive = "kubelet.service"
		}
	}
	return &copied
}
