package rollout

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
)

const (
	// drainInterval is how often a draining Node's pods are checked. kubectl also retries evictions every five seconds.
	drainInterval = 5 * time.Second
	// maxExcuses limits how many Nodes learn in one round why they wait, so that turns do not queue behind them.
	maxExcuses = 20
	// parallelReplies limits the Nodes that are drained or answered at once.
	parallelReplies = 16
)

// Led is what the leading master knows about the Nodes. The maps are keyed by their names.
type Led struct {
	API       NodeAPI
	Nodes     map[string]*corev1.Node
	Instances map[string]nodecontroller.Identity

	ended <-chan struct{} // closed when it stops leading
}

// NodeAPI changes Nodes. It is called from several goroutines.
type NodeAPI interface {
	// Patch applies a JSON merge patch.
	Patch(ctx context.Context, name string, patch map[string]any) error
	// Drain tries once to evict a Node's pods. It returns what is left, or "".
	Drain(ctx context.Context, name string) string
}

// liveNodes implements NodeAPI with an API server.
type liveNodes struct{ client *kube.Client }

func (l liveNodes) Patch(ctx context.Context, name string, patch object) error {
	return l.client.Patch(ctx, kube.Nodes, "", name, patch, "")
}

func (l liveNodes) Drain(ctx context.Context, name string) string {
	return nodecontroller.Drain(ctx, l.client, name)
}

// Observe implements nodecontroller.Observing.
func (r *Coordinator) Observe(ctx context.Context, client *kube.Client, all map[string]*corev1.Node, instances map[string]nodecontroller.Identity) {
	r.led.Store(&Led{API: liveNodes{client}, Nodes: all, Instances: instances, ended: ctx.Done()})
}

// leading returns nil unless this master leads.
func (r *Coordinator) leading() *Led {
	l := r.led.Load()
	if l == nil {
		return nil
	}
	select {
	case <-l.ended:
		return nil
	default:
		return l
	}
}

// reports returns the workers' reports. What EC2 says about a node's kind overrides what the node claims.
func (l *Led) reports() map[string]Report {
	all := map[string]Report{}
	for name, n := range l.Nodes {
		if _, master := n.Labels[nodecontroller.LabelControlPlane]; master {
			continue
		}

		r := Report{Released: true}
		if own := nodecontroller.Annotated[Report](n, AnnotationReport); own != nil {
			r = *own
		}
		i := l.Instances[name]
		r.Role, r.Pool = cmp.Or(i.Role, r.Role, "minion"), cmp.Or(i.Pool, r.Pool)
		r.Arch, r.Zone = cmp.Or(i.Arch, r.Arch, n.Labels[corev1.LabelArchStable]), cmp.Or(i.Zone, n.Labels[corev1.LabelTopologyZone])
		r.Off, r.Ending = i.Off, r.Ending || isEnding(n)

		r.Request, r.Refused = nodecontroller.Annotated[Request](n, AnnotationRestart), nodecontroller.Annotated[Verdict](n, AnnotationRefused)
		reply := replyTo(n, r.Request)
		r.Began = reply.Granted
		if reply.drains() {
			r.Draining = cmp.Or(reply.Waits, "its pods are evicted")
		}

		r.Down = r.Down || !nodecontroller.Status(n, nil).Ready
		r.Silent = slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
		})
		all[name] = r.bounded()
	}
	return all
}

// endingTaints are those with which the cluster autoscaler and Karpenter mark a Node that they remove.
var endingTaints = []string{"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted"}

func isEnding(n *corev1.Node) bool {
	return n.DeletionTimestamp != nil || slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return slices.Contains(endingTaints, t.Key) })
}

func saysItEnds(n *corev1.Node) bool {
	own := nodecontroller.Annotated[Report](n, AnnotationReport)
	return own != nil && own.Ending
}

// answerNodes writes the answers to the Nodes, and drains those that need it before they restart.
func (k *Keeper) answerNodes(ctx context.Context, l *Led, answers map[string]Answer) {
	drain := time.Since(k.drains) >= drainInterval
	if drain {
		k.drains = time.Now()
	}

	var writing errgroup.Group
	writing.SetLimit(parallelReplies)
	excuses := 0
	for _, name := range slices.Sorted(maps.Keys(l.Nodes)) {
		n := l.Nodes[name]
		was, request := nodecontroller.Annotated[Reply](n, AnnotationTurn), nodecontroller.Annotated[Request](n, AnnotationRestart)
		next := l.reply(n, was, request, answers[name])
		draining := next != nil && next.drains() && n.Spec.Unschedulable
		upToDate := !draining && encode(next) == n.Annotations[AnnotationTurn]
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
				next.Waits = l.API.Drain(ctx, name)
			}
			if draining && next.Waits == "" {
				next.Granted = time.Now().UTC().Truncate(time.Second)
			}
			k.writeReply(ctx, l.API, n, was, next)
			return nil
		})
	}
	_ = writing.Wait() // writeReply logs its errors, and the next round tries again
}

// reply returns the annotation for an answer, or nil if the Node is to have none. A Node is cordoned before it is drained. If no other
// Node can take the pods they stay, since upgrading the kubelet under running pods is better than not running them at all.
func (l *Led) reply(n *corev1.Node, was *Reply, request *Request, answer Answer) *Reply {
	now := time.Now().UTC().Truncate(time.Second)
	cordoned := was != nil && was.Cordoned
	switch {
	case cordoned && saysItEnds(n): // its own drain relies on the cordon
		return &Reply{Cordoned: true}
	case request == nil || answer == Answer{}:
		return nil
	case answer.Refused:
		return &Reply{For: request.Asked, Waits: answer.Waits, Refused: request.Publication}
	case !answer.Granted:
		return &Reply{For: request.Asked, Waits: answer.Waits}
	}

	next := replyTo(n, request)
	if next.Since.IsZero() {
		next = Reply{For: request.Asked, Since: now, Cordoned: cordoned}
		if request.Drain && !n.Spec.Unschedulable && l.hasOtherNode(n.Name) {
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
func (l *Led) hasOtherNode(name string) bool {
	for other, n := range l.Nodes {
		closed := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule })
		accepts := nodecontroller.Status(n, nil).Ready && !n.Spec.Unschedulable && !closed
		if other != name && accepts {
			return true
		}
	}
	return false
}

// writeReply patches the Node, unless it has changed since the answer was decided.
func (k *Keeper) writeReply(ctx context.Context, api NodeAPI, n *corev1.Node, was, next *Reply) {
	var text any // nil removes the annotation
	if next != nil {
		text = encode(next)
	}
	if text == n.Annotations[AnnotationTurn] {
		return
	}
	patch := object{"metadata": object{"resourceVersion": n.ResourceVersion, "annotations": object{AnnotationTurn: text}}}
	if cordoned := next != nil && next.Cordoned; cordoned != (was != nil && was.Cordoned) {
		patch["spec"] = object{"unschedulable": cordoned}
	}

	switch err := api.Patch(ctx, n.Name, patch); {
	case apierrors.IsConflict(err), apierrors.IsNotFound(err), ctx.Err() != nil:
	case err != nil:
		k.Logger.Warn("cannot answer a node's request for a turn", "node", n.Name, "error", err)
	case next != nil && !next.Granted.IsZero():
		k.Logger.Info("node", "node", n.Name, "change", "may restart "+nodecontroller.Annotated[Request](n, AnnotationRestart).What)
	}
}
