//go:build vm

package vm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"rekindle/agent/kube"
	"rekindle/agent/pki"
	"rekindle/test/machine/kubernetes/cluster"
)

// patience configures an emulated control plane, which takes minutes to start. By default the kubelet would kill it during startup, and
// its components would lose their leases. The readiness probe is removed because the kubelet probes an unready API server on every pod
// status change, up to ten times a second, which uses much of an emulated CPU.
const patience = `kubernetes:
  controllerManager: {extraArgs: {leader-elect: "false"}}
  scheduler: {extraArgs: {leader-elect: "false"}}
patches:
- path: /etc/kubernetes/manifests/kube-apiserver.yaml
  patch:
  - {op: add, path: /spec/containers/0/startupProbe/failureThreshold, value: 120}
  - {op: add, path: /spec/containers/0/livenessProbe/failureThreshold, value: 60}
  - {op: remove, path: /spec/containers/0/readinessProbe}
- path: /etc/kubernetes/manifests/kube-proxy.yaml
  patch: [{op: add, path: /spec/containers/0/livenessProbe/failureThreshold, value: 60}]
`

// withoutControlPlane configures a master whose kubelet runs only etcd. A starting API server exits if its TLS handshakes with itself keep
// missing a fixed 10 s deadline, which happens under emulation on a slow host.
const withoutControlPlane = `kubernetes:
  apiServer: {disabled: true}
  controllerManager: {disabled: true}
  scheduler: {disabled: true}
  proxy: {disabled: true}
  dns: {disabled: true}
kubelet: {extraArgs: {register-node: "false"}}
`

// api is a cluster administrator's client for a node's API server.
type api struct {
	*kube.Client
	server    string
	transport http.RoundTripper
}

func (v *vpc) administrator(ctx context.Context, n *node, bucket string) (*api, error) {
	identity, err := v.identity(ctx, bucket, "kubernetes", pki.Spec{CommonName: "test", Organizations: []string{"system:masters"}})
	if err != nil {
		return nil, err
	}
	a := &api{server: fmt.Sprintf("https://%s:6443", n.PrivateIP), transport: &http.Transport{TLSClientConfig: identity}}
	a.Client, err = kube.New(&rest.Config{Host: a.server, Transport: a.transport})
	return a, err
}

// get returns the body at a URL. Any status other than 200 is an error.
func get(ctx context.Context, t http.RoundTripper, address string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, err
	}
	answer, err := t.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", address, answer.Status, text)
	}
	return text, err
}

// runsPods waits for a Ready CoreDNS pod and checks that the kubelet sees cgroup v2.
func (a *api) runsPods(ctx context.Context, node string) error {
	if err := await(ctx, "CoreDNS", func(ctx context.Context) error {
		pods, err := kube.List[corev1.Pod](ctx, a.Client, kube.Pods, "kube-system", metav1.ListOptions{LabelSelector: "k8s-app=kube-dns"})
		if len(cluster.Ready(pods)) == 0 {
			return errors.Join(fmt.Errorf("no pod is Ready: %+v", pods), err)
		}
		return nil
	}); err != nil {
		return err
	}
	metrics, err := get(ctx, a.transport, a.server+"/api/v1/nodes/"+node+"/proxy/metrics")
	if err == nil && !strings.Contains(string(metrics), "\nkubelet_cgroup_version 2\n") {
		err = errors.New("the kubelet does not see control groups of version 2")
	}
	return err
}

// gone returns nil once the named Node no longer exists.
func (a *api) gone(ctx context.Context, node string) error {
	_, err := kube.Get[corev1.Node](ctx, a.Client, kube.Nodes, "", node)
	if err == nil {
		return errors.New("it is there")
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
