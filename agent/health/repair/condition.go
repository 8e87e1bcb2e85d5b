package repair

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/internal/sleep"
)

// ConditionProblem is the Node condition that is True while any check fails. A single condition gives operators one line to read and
// one name to alert on.
const ConditionProblem = bulletin.ConditionProblem

// condition reports failing checks on the Node. It writes only when the set changes, because there may be thousands of nodes.
func (w *Watcher) condition(ctx context.Context, all []*checkState) {
	var names, texts []string
	for _, c := range all {
		if _, counts := c.failing(time.Now()); counts {
			names = append(names, c.Name)
			texts = append(texts, c.Name+": "+result("", c.err, c.since).Sanitized().Message)
		}
	}
	now := metav1.Now()
	want := corev1.NodeCondition{Type: ConditionProblem, Status: corev1.ConditionFalse, Reason: "HealthChecksPass", Message: "no health check fails",
		LastHeartbeatTime: now, LastTransitionTime: now}
	if len(names) > 0 {
		want.Status, want.Reason, want.Message = corev1.ConditionTrue, "HealthCheckFailed", strings.Join(texts, "; ")
	}
	was, known := w.currentCondition(ctx)
	failing := strings.Join(names, " ")
	sameStatus := was != nil && was.Status == want.Status
	if !known || sameStatus && w.reported == failing {
		return
	}
	if sameStatus {
		want.LastTransitionTime = was.LastTransitionTime
	}
	if w.patchCondition(ctx, want) {
		w.reported = failing
	}
}

// currentCondition returns the Node's current condition. known is false if the Node cannot be read.
func (w *Watcher) currentCondition(ctx context.Context) (was *corev1.NodeCondition, known bool) {
	own, err := w.ownNode(ctx)
	if err != nil || own == nil {
		return nil, false
	}
	if i := slices.IndexFunc(own.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == ConditionProblem }); i >= 0 {
		was = &own.Status.Conditions[i]
	}
	return was, true
}

func (w *Watcher) patchCondition(ctx context.Context, condition any) bool {
	client, err := w.open()
	if err == nil {
		err = client.Merge(ctx, kube.Nodes, "", w.Want.Node, map[string]any{"status": map[string]any{"conditions": []any{condition}}}, "status")
	}
	if err != nil {
		w.Logger.Info("health: cannot update the Node condition", "error", err)
	}
	return err == nil
}

// withdraw removes the condition and the replacement request left from before the checks were disabled.
func (w *Watcher) withdraw(ctx context.Context) {
	for node.HasKubelet(&w.Want) {
		was, known := w.currentCondition(ctx)
		if known {
			own, _, _ := w.OwnNode.Get()
			if was == nil && own.Annotations[nodecontroller.AnnotationReplace] == "" {
				return
			}
			w.requestReplacement(ctx, nil)
			if was != nil {
				w.patchCondition(ctx, map[string]string{"$patch": "delete", "type": string(ConditionProblem)})
			}
		}
		if sleep.About(ctx, checkInterval) != nil {
			return
		}
	}
}
