//go:build vm

package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/agent/kube"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/storm/witness/wait"
)

// pod serves HTTP and dials other pods on request.
const pod = `---
apiVersion: v1
kind: Pod
metadata: {name: %s, namespace: default, labels: {app: %[1]s}}
spec:
  terminationGracePeriodSeconds: 1
  tolerations: [{operator: Exists}]
  containers: [{name: main, image: %[2]s, args: [netexec, --http-port=8080]}]
`

const service = `apiVersion: v1
kind: Service
metadata: {name: server, namespace: default}
spec: {selector: {app: server}, ports: [{port: 80, targetPort: 8080}]}
`

// friends allows only the friend pod to reach the server.
const friends = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: friends, namespace: default}
spec:
  podSelector: {matchLabels: {app: server}}
  ingress: [{from: [{podSelector: {matchLabels: {app: friend}}}]}]
`

var networkPolicies = schema.GroupVersionResource{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"}

// keepsPolicies checks access from two pods to a third: with no NetworkPolicy, with one that admits only the first, and after deleting it.
func (a *api) keepsPolicies(ctx context.Context, n *node) error {
	image, err := podImage()
	if err != nil {
		return err
	}
	all := service
	for _, name := range []string{"server", "friend", "stranger"} {
		all += fmt.Sprintf(pod, name, image)
	}
	if err := a.apply(ctx, all); err != nil {
		return err
	}
	if err := await(ctx, "three pods and the add-on's", func(ctx context.Context) error {
		all, err := kube.List[corev1.Pod](ctx, a.Client, kube.Pods, "", metav1.ListOptions{LabelSelector: "app in (server,friend,stranger,kube-network-policies)"})
		if ready := len(cluster.Ready(all)); ready < 4 {
			return errors.Join(fmt.Errorf("%d are Ready", ready), err)
		}
		return nil
	}); err != nil {
		return err
	}
	both := func(ctx context.Context) error { return a.answers(ctx, true) }
	if err := await(ctx, "answers without a NetworkPolicy", both); err != nil {
		return err
	}
	if err := a.apply(ctx, friends); err != nil {
		return err
	}
	if err := await(ctx, "answers to the friend alone", func(ctx context.Context) error {
		return errors.Join(a.answers(ctx, false), refused(ctx, n))
	}); err != nil {
		return err
	}
	if err := a.Delete(ctx, networkPolicies, "default", "friends", metav1.DeleteOptions{}); err != nil {
		return err
	}
	return await(ctx, "answers after the NetworkPolicy", both)
}

// answers dials the Service from both pods. The friend must get a response; the stranger must get one exactly when stranger is true.
func (a *api) answers(ctx context.Context, stranger bool) error {
	service, err := kube.Get[corev1.Service](ctx, a.Client, kube.Services, "default", "server")
	if err != nil {
		return err
	}
	query := url.Values{"host": {service.Spec.ClusterIP}, "port": {"80"}, "request": {"hostname"}, "tries": {"1"}}
	for name, want := range map[string]bool{"friend": true, "stranger": stranger} {
		text, err := get(ctx, a.transport, a.server+"/api/v1/namespaces/default/pods/"+name+":8080/proxy/dial?"+query.Encode())
		if err != nil {
			return err
		}
		var heard struct{ Responses, Errors []string }
		if err := json.Unmarshal(text, &heard); err != nil {
			return fmt.Errorf("%w: %s", err, text)
		}
		if got := len(heard.Responses) > 0; got != want {
			return fmt.Errorf("the %s hears %s", name, text)
		}
	}
	return nil
}

var refusals = regexp.MustCompile(`(?m)^kube_network_policies_packet_count\{.*verdict="drop"\} [1-9]`)

// refused checks that the add-on dropped a packet. A missing response alone could just be a slow one.
func refused(ctx context.Context, n *node) error {
	metrics, err := get(ctx, http.DefaultTransport, fmt.Sprintf("http://%s:9080/metrics", n.PrivateIP))
	if err == nil && !refusals.Match(metrics) {
		err = errors.New("the add-on has refused no packet")
	}
	return err
}

// apply applies the objects in a manifest.
func (a *api) apply(ctx context.Context, text string) error {
	all, err := objects.Read("test", []byte(text))
	if err != nil {
		return err
	}
	for _, o := range all {
		resource, _, err := a.Find(ctx, o.GroupVersionKind())
		if err == nil {
			_, err = a.Apply(ctx, resource, o.Unstructured, "test", true)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", o, err)
		}
	}
	return nil
}

// await gives each attempt a minute.
func await(ctx context.Context, what string, ask func(context.Context) error) error {
	return wait.For(ctx, what, func() error {
		asking, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return ask(asking)
	})
}
