//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/agent/status"
	"rekindle/test/machine/region"
)

// TestThreeMasters tests a dual-stack cluster with three masters, VPC addresses for pods, and the AWS cloud controller manager.
func TestThreeMasters(t *testing.T) {
	o := options
	o.Prefixes, o.Dual = 1, true
	o.Config += "health: {mode: replace}\n"
	life(t, o, []step{
		{"five nodes are Ready", bootLimit, launch(3, 2)},
		{"a Deployment of six serves", time.Minute, deploy},
		{"the VPC brings packets to pods", time.Minute, fromOutside},
		{"pods find Services by name", time.Minute, names},
		{"a Service answers at both of its addresses", time.Minute, families},
		{"pods do not reach the metadata service", time.Minute, metadata},
		{"the agents' pods reach the Service, and leave nothing", probeLimit, probed},
		{"the AWS cloud controller runs", time.Minute, controlled},
		{"a Service of type LoadBalancer answers, and goes", 2 * time.Minute, balance},
		{"the master that leads is terminated under load", 5 * time.Minute, killLeader},
		{"the cloud controller initialised the next one's Node", time.Minute, initialised},
		{"a minion that asks for it is replaced", 3 * time.Minute, replaceOnRequest},
	})
}

// controlled waits until the cloud controller add-on runs on every master.
func controlled(ctx context.Context, w *world) error {
	return w.Await(ctx, "three cloud controllers", func(ctx context.Context) error {
		_, err := w.Kubectl(ctx, "rollout", "status", "--namespace=kube-system", "daemonset/aws-cloud-controller-manager", "--timeout=10s")
		return err
	})
}

// initialised waits until the newest Node has a label that only the cloud controller sets, when it initialises a Node.
func initialised(ctx context.Context, w *world) error {
	return w.Await(ctx, "a label of the cloud controller", func(ctx context.Context) error {
		client, err := w.Client()
		if err != nil {
			return err
		}
		nodes, err := kube.List[corev1.Node](ctx, client, kube.Nodes, "", metav1.ListOptions{})
		if err != nil {
			return err
		}
		youngest := slices.MaxFunc(nodes, func(a, b corev1.Node) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
		if youngest.Labels["topology.k8s.aws/zone-id"] == "" || youngest.Labels[corev1.LabelInstanceTypeStable] == "" {
			return fmt.Errorf("%s has %v", youngest.Name, youngest.Labels)
		}
		return nil
	})
}

// shop is a two-replica Deployment behind a load balancer.
const shop = `apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: shop, image: %s, args: [netexec, --http-port=8080]}]
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {type: LoadBalancer, selector: {app: shop}, ports: [{port: 80, targetPort: 8080}]}
`

// balance queries a Service at its ingress address until both pods have answered. Deleting the Service must delete the load balancer.
func balance(ctx context.Context, w *world) error {
	if out, err := w.KubectlInput(ctx, fmt.Sprintf(shop, w.Agnhost()), "apply", "-f", "-"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	start := time.Now()
	var url string
	pods := map[string]bool{}
	if err := w.Await(ctx, "answers of both pods", func(ctx context.Context) error {
		name, err := w.Kubectl(ctx, "get", "service", "shop", "-o", "jsonpath={.status.loadBalancer.ingress[0].hostname}")
		if err == nil && name == "" {
			err = errors.New("the Service has no address")
		}
		if err != nil {
			return err
		}
		url = "http://" + name + "/hostname"
		pod, err := fetch(ctx, url)
		if err != nil {
			return err
		}
		if pods[pod] = true; len(pods) < 2 {
			return fmt.Errorf("only %v answered", pods)
		}
		return nil
	}); err != nil {
		return err
	}
	w.Logf("measured: %s answers after %s", url, time.Since(start).Round(100*time.Millisecond))
	if _, err := w.Kubectl(ctx, "delete", "service/shop", "deployment/shop"); err != nil {
		return err
	}
	if left := w.Cloud.LoadBalancers(); len(left) > 0 {
		return fmt.Errorf("a load balancer is left: %v", left)
	}
	if pod, err := fetch(ctx, url); err == nil {
		return fmt.Errorf("%s still answers at %s", pod, url)
	}
	return nil
}

// families queries the Service by name over IPv4 and IPv6.
func families(ctx context.Context, w *world) error {
	for _, family := range []string{"-4", "-6"} {
		if out, err := w.inClient(ctx, "curl", family, "-sS", "-m", "5", "http://web/hostname"); err != nil || !strings.HasPrefix(out, "web-") {
			return fmt.Errorf("curl %s: %q, %w", family, out, err)
		}
	}
	return nil
}

// fromOutside queries both addresses of each pod from outside the cluster.
func fromOutside(ctx context.Context, w *world) error {
	pods, err := w.ReadyPods(ctx, "app=web")
	if err != nil {
		return err
	}
	for _, pod := range pods {
		if len(pod.Status.PodIPs) != 2 {
			return fmt.Errorf("%s has the addresses %v, not one of each IP family", pod.Name, pod.Status.PodIPs)
		}
		for _, address := range pod.Status.PodIPs {
			if err := w.answers(ctx, pod, address.IP); err != nil {
				return fmt.Errorf("%s at %s: %w", pod.Name, address.IP, err)
			}
		}
	}
	if len(pods) != 6 {
		return fmt.Errorf("%d pods, not 6", len(pods))
	}
	return nil
}

// answers checks that ip is within a prefix of the pod's instance, and that the pod responds there.
func (w *world) answers(ctx context.Context, pod corev1.Pod, ip string) error {
	address, err := netip.ParseAddr(ip)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(w.Machines(), func(m *region.Machine) bool {
		return m.ID == pod.Spec.NodeName && slices.ContainsFunc(m.Prefixes, func(p netip.Prefix) bool { return p.Contains(address) })
	}) {
		return fmt.Errorf("no prefix of %s holds it", pod.Spec.NodeName)
	}
	answer, err := fetch(ctx, "http://"+netip.AddrPortFrom(address, 8080).String()+"/hostname")
	if err == nil && answer != pod.Name {
		err = fmt.Errorf("%q answers", answer)
	}
	return err
}

func fetch(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	q.Close = true // the next request may find another pod
	answer, err := http.DefaultClient.Do(q)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	return string(data), err
}

// leads returns the master that is the etcd leader, provided etcd has three voters.
func (w *world) leads() (string, error) {
	for _, m := range w.Machines() {
		s, err := m.Status()
		if err == nil && slices.ContainsFunc(s.Etcd, func(e status.Etcd) bool {
			voters := slices.DeleteFunc(slices.Clone(e.Members), func(m status.EtcdMember) bool { return m.Learner || m.Lost != "" })
			return e.Leads && len(voters) == 3
		}) {
			return m.ID, nil
		}
	}
	return "", errors.New("no member of three says that it leads")
}

// killLeader terminates the etcd leader's instance under write load.
func killLeader(ctx context.Context, w *world) error {
	leader, err := w.awaitLeader(ctx)
	if err != nil {
		return err
	}
	return w.whileWriting(ctx, func(ctx context.Context) error {
		w.Cloud.Terminate(leader)
		return w.Await(ctx, "the next master", func(ctx context.Context) error { return w.succeeded(ctx, 5, leader) })
	})
}

func (w *world) awaitLeader(ctx context.Context) (leader string, err error) {
	err = w.Await(ctx, "a leader", func(context.Context) error {
		leader, err = w.leads()
		return err
	})
	return leader, err
}

// succeeded returns an error unless etcd has three voters, the given number of Nodes is Ready, and the Nodes in gone are deleted.
func (w *world) succeeded(ctx context.Context, nodes int, gone ...string) error {
	leader, err := w.leads()
	if err != nil {
		return err
	}
	for _, id := range gone {
		if id == leader {
			return fmt.Errorf("%s still leads", id)
		}
		if _, err := w.Kubectl(ctx, "get", "node", id); err == nil {
			return fmt.Errorf("the Node of %s is still there", id)
		} else if !strings.Contains(err.Error(), "(NotFound)") {
			return err
		}
	}
	return w.NodesReady(ctx, nodes)
}
