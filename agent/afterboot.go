package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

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
