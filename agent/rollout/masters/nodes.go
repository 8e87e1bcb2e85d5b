package masters

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/record"
)

// NodeView is what the leading master knows about the Nodes. The maps are keyed by their names.
type NodeView struct {
	API       NodeAPI
	Nodes     map[string]*corev1.Node
	Instances map[string]nodecontroller.Identity
	Ended     <-chan struct{} // closed when the master stops leading
}

// NodeAPI changes Nodes. It is called from several goroutines.
type NodeAPI interface {
	// Patch applies a JSON merge patch.
	Patch(ctx context.Context, name string, patch map[string]any) error
	// Drain tries once to evict a Node's pods. It returns what is left, or "".
	Drain(ctx context.Context, name string) string
}

// LiveNodes implements NodeAPI with an API server.
type LiveNodes struct{ Client *kube.Client }

// Patch implements NodeAPI.
func (l LiveNodes) Patch(ctx context.Context, name string, patch map[string]any) error {
	return l.Client.Patch(ctx, kube.Nodes, "", name, patch, "")
}

// Drain implements NodeAPI.
func (l LiveNodes) Drain(ctx context.Context, name string) string {
	return nodecontroller.Drain(ctx, l.Client, name)
}

// Reports returns the workers' reports. What EC2 says about a node's kind overrides what the node claims.
func (view *NodeView) Reports() map[string]record.NodeReport {
	all := map[string]record.NodeReport{}
	for name, n := range view.Nodes {
		if _, master := n.Labels[nodecontroller.LabelControlPlane]; master {
			continue
		}

		r := record.NodeReport{Unreported: true}
		if own := nodecontroller.Annotated[record.NodeReport](n, annotation.Report); own != nil {
			r = *own
		}
		i := view.Instances[name]
		r.Role, r.Pool = cmp.Or(i.Role, r.Role, "minion"), cmp.Or(i.Pool, r.Pool)
		r.Arch, r.Zone = cmp.Or(i.Arch, r.Arch, n.Labels[corev1.LabelArchStable]), cmp.Or(i.Zone, n.Labels[corev1.LabelTopologyZone])
		r.Off, r.Ending = i.Off, r.Ending || isEnding(n)

		r.Request = nodecontroller.Annotated[record.Request](n, annotation.Restart)
		r.Refused = nodecontroller.Annotated[record.NodeRefusal](n, annotation.Refused)
		reply := annotation.ReplyTo(n, r.Request)
		r.Began = reply.Granted
		if reply.Drains() {
			r.Draining = cmp.Or(reply.Waits, "its pods are evicted")
		}

		r.Down = r.Down || !nodecontroller.Status(n, nil).Ready
		r.Silent = slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionUnknown
		})
		all[name] = r.Bounded()
	}
	return all
}

// endingTaints are those with which the cluster autoscaler and Karpenter mark a Node that they remove.
var endingTaints = []string{"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted"}

func isEnding(n *corev1.Node) bool {
	marksEnd := func(t corev1.Taint) bool { return slices.Contains(endingTaints, t.Key) }
	return n.DeletionTimestamp != nil || slices.ContainsFunc(n.Spec.Taints, marksEnd)
}
