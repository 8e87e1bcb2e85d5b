package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/facts"
	"rekindle/agent/health/readiness"
	"rekindle/agent/host/readahead"
	"rekindle/agent/load"
	"rekindle/agent/machine"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

// firstPause begins the backoff between boot attempts.
const firstPause = 2 * time.Second

// bootUntilReady repeats the boot until an attempt succeeds.
func (a *Agent) bootUntilReady(ctx context.Context) error {
	stage, f := "", a.rollouts.Follower
	for failures := f.Switches(); ; failures++ {
		chosen, err := a.attempt(ctx, stage)
		abandon := a.launch.RecordAttempt(err)
		if err == nil || a.Once || ctx.Err() != nil || errors.Is(err, ErrRestart) {
			return err
		}
		if abandon {
			a.abandonLaunch(ctx)
		}
		ending := a.Ending.Load() || a.ShutsDown(ctx) // a failure is no evidence then, and a restart would cut the shutdown short
		counts := chosen && !ending && !reasons.IsPermanent(err)
		if counts && f.BootFailed(ctx, err) != nil {
			return ErrRestart
		}

		reason, _ := reasons.Of(err)
		stage = fmt.Sprintf("trying again after %s: %s", reason, reasons.Message(err))
		wait := sleep.Spread(sleep.Backoff(failures, firstPause, follower.LongestPause(err)))
		a.Logger.Info("trying again", "pause", wait.Round(time.Millisecond))
		select {
		case <-ctx.Done():
			return err
		case <-a.again:
		case <-time.After(wait):
		}
	}
}

// attempt boots once and records the outcome in the timeline, in the status and on the console.
func (a *Agent) attempt(ctx context.Context, stage string) (chosen bool, err error) {
	timeline := progress.NewTimeline("boot", a.Recorder.Snapshot().Boot.Started)
	ctx = progress.WithWaits(progress.WithTimeline(ctx, timeline), a.Recorder)
	a.readiness.Booting(stage)
	n, chosen, err := a.boot(ctx)
	timeline.Root.Done(err)
	a.Recorder.Fetched(timeline.Snapshot().Root.Total())
	timeline.Identify(a.Recorder.Snapshot().Identity)
	a.saveTimeline(timeline)

	switch {
	case err != nil && ctx.Err() != nil:
		return false, fmt.Errorf("the boot was interrupted: %w", err)
	case errors.Is(err, ErrRestart):
		return false, err
	case err != nil && !errors.Is(err, apply.ErrNoRestartLock): // with that error only restarts are pending, and a resync retries them
		a.readiness.Failed(err)
		return chosen, err
	}

	booted := readiness.Boot{Cluster: n.Want.Cluster, Role: n.Want.Role, Instance: n.Facts.Instance.ID, Changes: len(n.Report.Changes)}
	a.readiness.Booted(booted, timeline, a.rollouts.Queued(a.rollouts.On(n), err))
	if err == nil || a.rollouts.Follower.Accepted() == n.Objects.Publication().ID { // otherwise the node does not run the publication until its turn
		a.rollouts.Follower.Up()
	}
	complete := err == nil
	a.Background.Go(func() { a.afterBoot(n, timeline, complete) })
	return true, nil
}

// boot loads the configuration, gathers facts, makes the plan and applies it. It is idempotent. chosen says that the publication may be the
// cause of an error.
func (a *Agent) boot(ctx context.Context) (n *node.Node, chosen bool, err error) {
	choice, err := a.chooser.Choose(ctx)
	if err == nil && a.inWarmPool(ctx, choice.Node, a.chooser.Self.Running) {
		if err := a.awaitService(ctx, choice.Node); err != nil {
			return nil, false, err
		}
		choice, err = a.chooser.Choose(ctx) // hours may have passed
	}
	if err == nil && a.goesLast(ctx, choice.Node, a.chooser.Self.Running) {
		a.services.Update(choice.Node, machine.StageLoaded) // for the launch hook's heartbeats
		a.launch.AwaitPools(ctx, choice.Node.Cloud(), choice.Node.Config.Lifecycle.LaunchHook)
		choice, err = a.chooser.Choose(ctx)
	}
	if err != nil {
		return nil, choice.Chosen, err
	}

	n = choice.Node
	a.services.Update(n, machine.StageLoaded)
	a.bulletins.SetStore(n.Records, n.Facts.Instance.ID) // cluster.yaml may name another store
	boot := machine.Boot{StoreAnswered: choice.StoreAnswered, OnlyAgent: a.chooser.Self.Running,
		GoesBack: a.rollouts.Follower.FallsBack(), OnTrial: a.rollouts.Follower.Accepted() != n.Objects.Publication().ID}

	a.machine.Applying.Lock()
	defer a.machine.Applying.Unlock()
	if n.Want, err = a.loader.Plan(ctx, n, rollout.ReserveKey); err != nil {
		return nil, true, err
	}
	if err := a.rehearser.CheckEarlierStarts(ctx, n, boot); err != nil {
		return nil, true, err
	}
	a.readAhead(n.Want, n.Facts.Machine)
	if err := a.checkTrueStore(ctx, n); err != nil {
		return nil, false, err
	}
	if err := choice.CheckRecordsRead(a.Host); err != nil {
		return nil, false, err
	}
	if a.services.NeedsRestart(n) { // an earlier attempt has started services
		return nil, true, ErrRestart
	}

	a.services.Update(n.Copy(), machine.StageDrafted)
	return n, true, a.machine.Applier.Boot(ctx, n, boot)
}

// checkTrueStore keeps a new server from using a store that the cluster does not run on.
func (a *Agent) checkTrueStore(ctx context.Context, n *node.Node) error {
	a.members.On(n).HeedReplica(ctx)
	if !load.HoldsKeys(n.Role) || a.rollouts.Follower.Accepted() != "" || a.chooser.Self.Running {
		return nil
	}
	return a.members.Reconciler(n.Inputs).CheckStore(ctx, "main")
}

// readAhead starts to read the plan's programs in the background. Only a machine's first boot does so: later boots find the blocks
// loaded, and would share the volume's throughput with reads that they may not need.
func (a *Agent) readAhead(want *plan.Plan, hardware facts.Machine) {
	if a.hasReadAhead || a.Host.Simulated() || a.rollouts.Follower.Accepted() != "" {
		return
	}
	a.hasReadAhead = true

	a.Spawn(func(ctx context.Context) {
		if unit, err := a.Units.State(ctx, readahead.Unit); err == nil && unit.Load == "masked" {
			return
		}
		start := time.Now()
		limit := hardware.MemoryBytes / 3 // more might push the first programs out of the page cache again
		read := readahead.Read(ctx, readahead.Programs(a.Host, want), limit)
		a.Logger.Info("read the boot's programs ahead", "bytes", read, "took", time.Since(start).Round(time.Millisecond))
	})
}

// afterBootTimeout bounds the work after a boot. Only the agent's shutdown waits for it.
const afterBootTimeout = time.Minute

// afterBoot runs in the background. It records the running versions if the plan was applied completely, flushes the cache, and
// uploads the boot timeline.
func (a *Agent) afterBoot(n *node.Node, timeline *progress.Timeline, complete bool) {
	ctx, cancel := context.WithTimeout(context.Background(), afterBootTimeout)
	defer cancel()
	if complete {
		a.rollouts.Complete(ctx, a.rollouts.On(n))
	}
	if err := n.Objects.Sync(ctx); err != nil {
		a.Logger.Warn("cannot flush the asset cache: after a power failure the next boot fetches the assets again", "error", err)
	}
	if a.Once {
		if err := a.rollouts.KeepApplied(ctx, a.rollouts.On(n)); err != nil {
			a.Logger.Warn("cannot save which publication this node runs", "error", err)
		}
	}
	if err := uploadTimeline(ctx, n, timeline); err != nil {
		a.Logger.Info("boot record", "error", err)
	}
}

// saveTimeline writes the boot timeline to the node's disk.
func (a *Agent) saveTimeline(timeline *progress.Timeline) {
	path, err := a.Host.Path(TimelinePath)
	if err == nil {
		err = timeline.Save(path)
	}
	if err != nil {
		a.Logger.Warn("cannot save the timeline", "path", TimelinePath, "error", err)
	}
}

// uploadTimeline uploads the boot timeline to the store, where it outlives the node. A missing permission does not fail the node.
func uploadTimeline(ctx context.Context, n *node.Node, timeline *progress.Timeline) error {
	key := storekey.Timeline(n.Facts.Instance.ID)
	data, err := timeline.Snapshot().MarshalJSON()
	if err != nil {
		return err
	}
	_, err = n.Records.Put(ctx, key, data, "")
	if errors.Is(err, store.ErrConflict) { // left by an earlier boot
		var previous store.Version
		if _, previous, err = n.Records.Get(ctx, key); err == nil {
			_, err = n.Records.Put(ctx, key, data, previous)
		}
	}
	if err != nil {
		return fmt.Errorf("upload timeline: %w", err)
	}
	return nil
}
