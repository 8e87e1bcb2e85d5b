package lifecycle

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/status/progress"
)

// controllersLimit is how long a drain waits for kube-controller-manager. After its leader's master ends, the lease takes 15 seconds to
// expire, and the next leader has to fill its caches. Less fails requests in that gap. More delays drains while the controllers are down.
const controllersLimit = 30 * time.Second

// awaitControllers waits until kube-controller-manager has tainted the cordoned Node, which proves that it has a leader. Without one, an
// evicted pod stays in its Services' endpoints and gets requests after it has exited. The wait takes at most half of ctx's time.
func (w *Watcher) awaitControllers(ctx context.Context) {
	limit := controllersLimit
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	w.runStep(ctx, limit, w.awaitTaint, "kube-controller-manager does not react: Services may send requests to evicted pods")
}

func (w *Watcher) awaitTaint(ctx context.Context) error {
	defer progress.Waiting(ctx, "controllers", "kube-controller-manager to notice that this node is cordoned")()
	for {
		own, changed, _ := w.OwnNode.Get()
		if own != nil && slices.ContainsFunc(own.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeUnschedulable }) {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
