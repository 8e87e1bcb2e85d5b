package nodecontroller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
)

// maxListedPods is the maximum number of remaining pods that a message lists.
const maxListedPods = 5

// Drain evicts a Node's pods like kubectl drain. It describes the remaining pods, or returns "" if there are none. Static and DaemonSet
// pods stay. Pods without a controller are evicted too, since the instance may be terminated at any time. A node can drain itself with
// its kubelet's certificate.
func Drain(ctx context.Context, client *kube.Client, node string) (left string) {
	pods, err := kube.List[corev1.Pod](ctx, client, kube.Pods, "", metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return "cannot list its pods: " + err.Error()
	}
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
		owner := metav1.GetControllerOf(&pod)
		return owner != nil && owner.Kind == "DaemonSet" || pod.Annotations[corev1.MirrorPodAnnotationKey] != "" ||
			pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
	})
	// Evict concurrently, like kubectl. A webhook or contention for a disruption budget can delay each eviction by ten seconds or more.
	errs := make([]error, len(pods))
	var evicting sync.WaitGroup
	for i, pod := range pods {
		if pod.DeletionTimestamp == nil {
			evicting.Go(func() { errs[i] = client.Evict(ctx, pod.Namespace, pod.Name, pod.UID) })
		}
	}
	evicting.Wait()
	var refused, terminating []string
	for i, pod := range pods {
		name := "pod " + pod.Namespace + "/" + pod.Name
		switch err := errs[i]; {
		case err == nil:
			terminating = append(terminating, name+" has not ended yet")
		case !apierrors.IsNotFound(err):
			refused = append(refused, name+": "+err.Error())
		}
	}
	all := append(refused, terminating...)
	if more := len(all) - maxListedPods; more > 0 {
		all = append(all[:maxListedPods], fmt.Sprintf("%d more", more))
	}
	return strings.Join(all, "; ")
}
