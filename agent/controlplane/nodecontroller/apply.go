package nodecontroller

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

// apply applies a change to the version of the Node that it was decided for.
func (c *Controller) apply(ctx context.Context, node *corev1.Node, change Change) error {
	type object = map[string]any
	// A null in a merge patch deletes the field, so include only fields that are set.
	metadata, patch := object{"resourceVersion": node.ResourceVersion}, object{}
	if len(change.Labels) > 0 {
		metadata["labels"] = change.Labels
	}
	if len(change.Annotations) > 0 {
		metadata["annotations"] = change.Annotations
	}
	if change.Taints != nil {
		patch["spec"] = object{"taints": change.Taints}
	}
	if len(metadata)+len(patch) > 1 {
		patch["metadata"] = metadata
		if err := c.Client.Patch(ctx, kube.Nodes, "", node.Name, patch, ""); err != nil {
			return err
		}
	}
	if change.Addresses != nil { // nobody else writes them once the kubelet has registered
		if err := c.Client.Patch(ctx, kube.Nodes, "", node.Name, object{"status": object{"addresses": change.Addresses}}, "status"); err != nil {
			return err
		}
	}
	if change.Clear {
		if err := c.deletePods(ctx, node.Name); err != nil {
			return err
		}
	}
	if !change.Delete {
		return nil
	}
	return c.Client.Delete(ctx, kube.Nodes, "", node.Name, kube.OnlyUID(node.UID))
}

// deletePods deletes a Node's pods like the Kubernetes pod garbage collector, which starts only 40 to 60 seconds after the Node is gone. It
// marks them as failed first, or a Job would count them as running.
func (c *Controller) deletePods(ctx context.Context, node string) error {
	pods, err := kube.List[corev1.Pod](ctx, c.Client, kube.Pods, "", metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return err
	}
	var errs []error
	for _, pod := range pods {
		if pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed {
			err = c.Client.Patch(ctx, kube.Pods, pod.Namespace, pod.Name, map[string]any{"status": failedStatus(pod)}, "status")
		}
		if err == nil {
			err = c.Client.Delete(ctx, kube.Pods, pod.Namespace, pod.Name,
				metav1.DeleteOptions{GracePeriodSeconds: new(int64), Preconditions: &metav1.Preconditions{UID: &pod.UID}})
		}
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			errs = append(errs, err)
		}
		err = nil
	}
	return errors.Join(errs...)
}

// failedStatus returns the final status of a pod whose machine is gone. Jobs can be configured to ignore the failure by its condition.
func failedStatus(pod corev1.Pod) map[string]any {
	conditions := slices.DeleteFunc(slices.Clone(pod.Status.Conditions), func(c corev1.PodCondition) bool { return c.Type == corev1.DisruptionTarget })
	return map[string]any{"phase": corev1.PodFailed, "conditions": append(conditions, corev1.PodCondition{
		Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, Reason: "InstanceTerminated",
		Message: "the instance of the Node is terminated", LastTransitionTime: metav1.Time{Time: time.Now()},
	})}
}
