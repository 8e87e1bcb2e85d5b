package agent

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/etcdcheck"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/health/readiness"
	"rekindle/agent/images"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/sysctl"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/versions"
)

// machine implements rollout.Machine. Putting Agent behind an interface would defeat the linker's dead code elimination
// (docs/decisions/005).
type machine struct {
	prepare func(context.Context, string) (rollout.Change, error)
	apply   func(context.Context, string, bool) error
	check   func(context.Context) []readiness.Failure
}

func (m machine) Prepare(ctx context.Context, id string) (rollout.Change, error) {
	return m.prepare(ctx, id)
}
func (m machine) Apply(ctx context.Context, id string, back bool) error {
	return m.apply(ctx, id, back)
}
func (m machine) Check(ctx context.Context) []readiness.Failure { return m.check(ctx) }

func (a *Agent) check(ctx context.Context) []readiness.Failure {
	n := a.current()
	return slices.Concat(a.evidence(ctx, n), a.checkCloud(ctx, n))
}

// prepare finds out what a publication would change, and fetches its assets. It works like a read-only command, so the status and the
// store stay as they are.
func (a *Agent) prepare(ctx context.Context, id string) (change rollout.Change, err error) {
	now := a.current()
	ctx, cancel := context.WithTimeout(ctx, now.Config.Timeouts.Assets)
	defer cancel()

	reader := newAgent(a.options)
	reader.rollouts.ExpectSlowStore()
	next, err := reader.loadPlanned(ctx, id, nil)
	if err != nil {
		return change, err
	}
	change.Rollout, change.Limit = next.Config.Rollout, max(now.Config.Timeouts.Unit, next.Config.Timeouts.Unit)
	if now.Config.Rollout.Mode != config.RolloutAuto {
		change.Rollout.Mode = now.Config.Rollout.Mode
	}
	settings := a.changedSettings(now, next)
	if samePlan(now, next) && len(settings) == 0 {
		return change, nil
	}

	if err := checkProxy(ctx, now, next); err != nil {
		return change, err
	}
	if len(settings) > 0 {
		if err := a.checkStore(ctx, next); err != nil {
			return change, fmt.Errorf("with its settings the node could not read the next publication: %w", err)
		}
	}
	if err := checkEndpoints(ctx, now, next); err != nil {
		return change, err
	}
	if err := etcdcheck.CheckMove(ctx, a.Host.Read, now.Want, next.Want); err != nil {
		return change, err
	}
	if err := next.Prefetch(ctx, next.Want); err != nil {
		return change, fmt.Errorf("its assets: %w", err)
	}
	preview, err := next.Engine.Preview(ctx, next.Want)
	change.What, change.Drain = summary(preview, settings), a.rollouts.NeedsDrain(a.rollouts.On(next))
	change.Touches, change.SparesEtcd = touches(preview, settings), sparesEtcd(preview, settings)
	change.MovesData = next.Runs.Kubernetes != "" && versions.StorageOf(&now.Config) != versions.StorageOf(&next.Config)
	change.Ahead = !isServer(next) && next.Version != next.Config.Kubernetes.Version
	services := cloudOf(next)
	change.Reach = func(ctx context.Context) []string { return reach.Answering(ctx, services, now.Clients) }
	return change, err
}

// checkStore reads the store with n's settings. A node that could not would be beyond the reach of a correction.
func (a *Agent) checkStore(ctx context.Context, n *node.Node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	objects, err := newAgent(a.options).openStore(ctx, n.Clients, &n.Config, "")
	if err == nil && objects.State().Stale != "" {
		err = errors.New(objects.State().Stale)
	}
	if err == nil {
		_, err = rollout.ReadView(ctx, objects, n.Records)
	}
	return err
}

// loadPlanned loads a publication and makes its plan.
func (a *Agent) loadPlanned(ctx context.Context, id string, admit rollout.Admit) (*node.Node, error) {
	n, err := a.load(ctx, id)
	if err != nil {
		return nil, err
	}
	if n.NetworkUnknown != nil {
		return nil, n.NetworkUnknown
	}
	n.Want, err = a.plan(ctx, n, admit)
	if rollout.IsOutage(n.RunsUnknown) { // the trial would prove the publication without what the fallback holds back
		return nil, fmt.Errorf("what the cluster runs is unknown: %w", n.RunsUnknown)
	}
	return n, err
}

// applyPublication implements rollout.Machine.Apply. The services go on with the settings that they were started with, until the machine
// has the new plan. Those whose settings differ then restart.
func (a *Agent) applyPublication(ctx context.Context, id string, back bool) error {
	defer a.resyncIfChanged(a.current())
	a.switching.Store(true)
	defer a.switching.Store(false)
	if interrupt := a.resyncs.Load(); interrupt != nil { // it may be waiting for the very component that has failed
		(*interrupt)()
	}
	a.applying.Lock()
	defer a.applying.Unlock()

	ctx = progress.WithWaits(ctx, a.Recorder)
	a.Recorder.Resolve(reasons.ConfigWarning)
	if back {
		return a.goBack(ctx, id)
	}

	was := a.current()
	err := a.goForward(ctx, was, id)
	failed, applied := errors.AsType[*apply.Error](err)
	if err != nil && a.current() == was && (!applied || failed.Harmless) {
		a.reportPublication(was)
		a.Resync()
		return fmt.Errorf("%w; %w", err, rollout.ErrUnchanged)
	}
	return err
}

// resyncIfChanged asks for a resync if the node now has other settings for it, such as its interval.
func (a *Agent) resyncIfChanged(was *node.Node) {
	if !reflect.DeepEqual(applySettings(was), applySettings(a.current())) {
		a.Resync()
	}
}

func (a *Agent) goForward(ctx context.Context, was *node.Node, id string) error {
	loading, cancel := context.WithTimeout(ctx, was.Config.Timeouts.Assets)
	defer cancel()
	next, err := a.loadPlanned(loading, id, rollout.ReserveKey)
	if err != nil {
		return err
	}

	if !a.rollouts.Follower.InTurn() {
		if !samePlan(was, next) || len(a.changedSettings(was, next)) > 0 {
			return errors.New("it changes this node after all")
		}
		a.makeCurrent(next)
		return nil
	}

	if err := a.rollouts.BackUpBefore(ctx, a.rollouts.On(was), a.rollouts.On(next)); err != nil {
		return err
	}
	if err := sysctl.Remember(ctx, a.Host, next.Want); err != nil {
		return err
	}
	a.previous, a.abandoned = was, ""
	a.forgetReboot()
	if err := a.switchTo(ctx, was, next, causeTurn); err != nil {
		return err
	}

	if a.needsRestart(next) {
		return ErrRestart
	}
	a.supervise(a.current(), stagePlaced)
	return nil
}

// goBack returns to a publication. If this agent has run it before, it needs neither the store nor AWS for that.
func (a *Agent) goBack(ctx context.Context, id string) (err error) {
	was, next := a.current(), a.previous
	if next == nil || next.Objects.Publication().ID != id {
		if next, err = a.load(ctx, id); err != nil {
			return err
		}
	}
	next = next.Copy()
	if next.Want, err = a.plan(ctx, next, rollout.ReserveKey); err != nil {
		return err
	}

	a.restoreKernel(ctx, next)
	if a.needsRestart(next) {
		return ErrRestart
	}

	if from := was.Objects.Publication().ID; from != id {
		a.abandoned = from
	}
	a.supervise(next.Copy(), stagePlaced) // first, because the apply may need them to reach the masters
	a.reportPublication(next)
	return a.switchTo(ctx, was, next, causeWayBack)
}

// restoreKernel takes back the kernel settings that n's plan does not have.
func (a *Agent) restoreKernel(ctx context.Context, n *node.Node) {
	if err := sysctl.Restore(ctx, a.Host, a.Units, n.Want); err != nil {
		a.Logger.Warn("cannot restore the kernel's settings", "error", err)
	}
}

// switchTo applies another publication's plan. New images are imported first, or their pods would be down in the meantime.
func (a *Agent) switchTo(ctx context.Context, was, next *node.Node, why cause) (err error) {
	defer func() {
		if a.current() != was {
			a.readiness.Resynced(err)
		}
	}()

	if !reflect.DeepEqual(imagesOf(was.Want), imagesOf(next.Want)) {
		first := next.Copy()
		first.Want = withExclusivePods(next.Want)
		first.Engine.RestartLock = rollout.LockFunc(func(context.Context, []string) (func(context.Context, error) error, error) {
			return nil, apply.ErrQueued
		})
		if err := a.syncLocked(ctx, first, why); err != nil && !errors.Is(err, apply.ErrNoRestartLock) {
			return err
		}
	}
	return a.sync(ctx, next, why)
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

func (a *Agent) evidence(ctx context.Context, n *node.Node) []readiness.Failure {
	return a.readiness.Evidence(ctx, readiness.SettingsOf(n), n.Want, n.Services)
}

func (a *Agent) failures(ctx context.Context, n *node.Node) []readiness.Failure {
	return a.readiness.Failures(ctx, readiness.SettingsOf(n), n.Want, n.Services)
}
