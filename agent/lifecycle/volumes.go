package lifecycle

import (
	"context"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

const (
	// detachLimit is how long a drained node waits for its volumes to be detached. A volume that is still attached follows its pod only
	// after EC2 has terminated the instance. More delays the end of a node on which a DaemonSet keeps a volume.
	detachLimit = time.Minute
	detachEvery = time.Second
)

// awaitVolumes waits until the volumes of the evicted pods are detached. reserve is the time that the later steps need.
func (w *Watcher) awaitVolumes(ctx context.Context, notice *Notice, reserve time.Duration) {
	if !w.hasVolumes() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, notice.budget(detachLimit, reserve))
	defer cancel()
	wait := progress.WaitingOn(ctx, "volumes", "the evicted pods' volumes to be detached")
	defer wait.Done()

	for w.hasVolumes() {
		if sleep.About(ctx, detachEvery) != nil {
			return
		}
	}
}

// hasVolumes reports whether the Node is known to have attached volumes.
func (w *Watcher) hasVolumes() bool {
	own, _, err := w.OwnNode.Get()
	return err == nil && own != nil && len(own.Status.VolumesAttached) > 0
}
