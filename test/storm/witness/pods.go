package witness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"rekindle/internal/sleep"
)

// podLimit is how long a pod may take to start. A kubelet may be restarting meanwhile.
const podLimit = 90 * time.Second

// NewPods returns a witness that starts a pod on each usable Node in turn. The route must be among the Group's.
func NewPods(route *Route, image string) Check {
	c, turn := &client{route: route}, 0
	next := func(ctx context.Context, api kubernetes.Interface) error {
		nodes, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		usable := slices.DeleteFunc(nodes.Items, func(n corev1.Node) bool { return !takesPods(&n) })
		if len(usable) == 0 {
			return errors.New("no Node takes pods")
		}

		turn++
		return startPod(ctx, api, usable[turn%len(usable)].Name, image)
	}
	return Check{Name: "new pod", Pause: 8 * time.Second, Do: func(context.Context) error { return c.use(next) }}
}

// takesPods reports whether a Node has no taint but a master's. Kubernetes taints one that is cordoned or not Ready.
func takesPods(n *corev1.Node) bool {
	repels := func(t corev1.Taint) bool { return t.Key != "node-role.kubernetes.io/control-plane" }
	return !n.Spec.Unschedulable && !slices.ContainsFunc(n.Spec.Taints, repels)
}

func startPod(ctx context.Context, api kubernetes.Interface, node, image string) error {
	pods := api.CoreV1().Pods(Namespace)
	mine, atOnce := metav1.ListOptions{LabelSelector: "witness=pod"}, *metav1.NewDeleteOptions(0)
	defer pods.DeleteCollection(ctx, atOnce, mine) //nolint:errcheck // the next call deletes what this one leaves

	pod, err := pods.Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{GenerateName: "witness-", Labels: map[string]string{"witness": "pod"}},
		Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: image}}},
	}, metav1.CreateOptions{})

	for start := time.Now(); err == nil && pod.Status.Phase != corev1.PodRunning; {
		if time.Since(start) > podLimit {
			return fmt.Errorf("a pod on %s is still %s", node, pod.Status.Phase)
		}
		_ = sleep.About(ctx, time.Second) // the next request fails if ctx has ended
		pod, err = lookAgain(ctx, api, pod)
	}
	return err
}

// lookAgain reads a pod. It returns ErrMoved if the pod was evicted, or if its Node no longer claims to run pods.
func lookAgain(ctx context.Context, api kubernetes.Interface, pod *corev1.Pod) (*corev1.Pod, error) {
	node, err := api.CoreV1().Nodes().Get(ctx, pod.Spec.NodeName, metav1.GetOptions{})
	if err == nil {
		pod, err = api.CoreV1().Pods(Namespace).Get(ctx, pod.Name, metav1.GetOptions{})
	}
	if apierrors.IsNotFound(err) || err == nil && !takesPods(node) {
		return nil, ErrMoved
	}
	return pod, err
}
