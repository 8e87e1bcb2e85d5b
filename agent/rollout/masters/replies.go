package masters

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/record"
)

const (
	// drainInterval is how often a draining Node's pods are checked. kubectl also retries evictions every five seconds.
	drainInterval = 5 * time.Second
	// maxExcuses limits how many Nodes learn in one round why they wait, so that turns do not queue behind them.
	maxExcuses = 20
	// parallelReplies limits the Nodes that are drained or answered at once.
	parallelReplies = 16
)

func saysItEnds(n *corev1.Node) bool {
	own := nodecontroller.Annotated[record.NodeReport](n, annotation.Report)
	return own != nil && own.Ending
}

// answerNodes writes the answers to the Nodes, and drains those that need it before they restart.
func (d *Decider) answerNodes(ctx context.Context, view *NodeView, answers map[string]record.Answer) {
	drain := time.Since(d.drains) >= drainInterval
	if drain {
		d.drains = time.Now()
	}

	var writing errgroup.Group
	writing.SetLimit(parallelReplies)
	excuses := 0
	for _, name := range slices.Sorted(maps.Keys(view.Nodes)) {
		n := view.Nodes[name]
		was := nodecontroller.Annotated[annotation.Reply](n, annotation.Turn)
		request := nodecontroller.Annotated[record.Request](n, annotation.Restart)
		next := view.reply(n, was, request, answers[name])
		draining := next != nil && next.Drains() && n.Spec.Unschedulable
		upToDate := !draining && annotation.Encode(next) == n.Annotations[annotation.Turn]
		if upToDate || draining && !drain {
			continue
		}
		if next != nil && next.Since.IsZero() {
			excuses++
			if excuses > maxExcuses {
				continue
			}
		}

		writing.Go(func() error {
			if draining {
				next.Waits = view.API.Drain(ctx, name)
			}
			if draining && next.Waits == "" {
				next.Granted = time.Now().UTC().Truncate(time.Second)
			}
			d.writeReply(ctx, view.API, n, was, next)
			return nil
		})
	}
	_ = writing.Wait() // writeReply logs its errors, and the next round tries again
}

// reply returns the annotation for an answer, or nil if the Node is to have none. A Node is cordoned before it is drained. If no
// other Node can take the pods, they stay: running under a new kubelet is better than not running at all.
func (view *NodeView) reply(n *corev1.Node, was *annotation.Reply, request *record.Request, answer record.Answer) *annotation.Reply {
	now := time.Now().UTC().Truncate(time.Second)
	cordoned := was != nil && was.Cordoned
	switch {
	case cordoned && saysItEnds(n): // its own drain relies on the cordon
		return &annotation.Reply{Cordoned: true}
	case request == nil || answer == record.Answer{}:
		return nil
	case answer.Refused:
		return &annotation.Reply{For: request.Asked, Waits: answer.Waits, Refused: request.Publication}
	case !answer.Granted:
		return &annotation.Reply{For: request.Asked, Waits: answer.Waits}
	}

	next := annotation.ReplyTo(n, request)
	if next.Since.IsZero() {
		next = annotation.Reply{For: request.Asked, Since: now, Cordoned: cordoned}
		if request.Drain && !n.Spec.Unschedulable && view.hasOtherNode(n.Name) {
			next.Cordoned = true
			return &next
		}
	}
	if next.Granted.IsZero() && (!request.Drain || !n.Spec.Unschedulable) {
		next.Granted, next.Waits = now, ""
	}
	return &next
}

// hasOtherNode reports whether another Node accepts pods that have no tolerations.
func (view *NodeView) hasOtherNode(name string) bool {
	for other, n := range view.Nodes {
		closed := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule })
		accepts := nodecontroller.Status(n, nil).Ready && !n.Spec.Unschedulable && !closed
		if other != name && accepts {
			return true
		}
	}
	return false
}

type object = map[string]any

// writeReply patches the Node, unless it has changed since the answer was decided.
func (d *Decider) writeReply(ctx context.Context, api NodeAPI, n *corev1.Node, was, next *annotation.Reply) {
	var text any // nil removes the annotation
	if next != nil {
		text = annotation.Encode(next)
	}
	if text == n.Annotations[annotation.Turn] {
		return
	}
	patch := object{"metadata": object{"resourceVersion": n.ResourceVersion, "annotations": object{annotation.Turn: text}}}
	if cordoned := next != nil && next.Cordoned; cordoned != (was != nil && was.Cordoned) {
		patch["spec"] = object{"unschedulable": cordoned}
	}

	switch err := api.Patch(ctx, n.Name, patch); {
	case apierrors.IsConflict(err), apierrors.IsNotFound(err), ctx.Err() != nil:
	case err != nil:
		d.Logger.Warn("cannot answer a node's request for a turn", "node", n.Name, "error", err)
	case next != nil && !next.Granted.IsZero():
		d.Logger.Info("node", "node", n.Name, "change", "may restart "+nodecontroller.Annotated[record.Request](n, annotation.Restart).What)
	}
}
