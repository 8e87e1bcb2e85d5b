//go:build kubernetes

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube"
	"rekindle/test/fake/cloud"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
	"rekindle/test/storm/witness"
)

var refreshed = flag.Int("refreshed", 6, "in the scenario refresh: the number of minions")

// TestRefresh replaces every node of a cluster under load with an instance refresh. It then interrupts a spot instance that cannot be
// drained, stops and starts instances, and takes one from a warm pool.
func TestRefresh(t *testing.T) {
	o := options
	o.Config = "timeouts: {resync: 15s}\n"
	life(t, o, []step{
		{"all nodes are Ready", 2 * bootLimit, launchSpot},
		{"every node is replaced, and no request fails", 15 * time.Minute, refresh},
		{"a spot instance ends whose pods stay", 6 * time.Minute, interrupt},
		{"a master and a minion are stopped for a while", 6 * time.Minute, stopped},
		{"an instance comes out of the warm pool", 6 * time.Minute, fromWarmPool},
	})
}

// launchSpot boots three masters, and minions that are spot instances.
func launchSpot(ctx context.Context, w *world) error {
	if err := w.Launch(3, 0); err != nil {
		return err
	}
	template := w.Cloud.Group("minion").Template
	template.Spot = true
	w.Cloud.SetTemplate("minion", template)
	if err := w.Cloud.SetDesired("minion", *refreshed); err != nil {
		return err
	}
	return w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 3+*refreshed) })
}

// refresh replaces the masters, then the minions. Meanwhile one client queries three pods behind a load
// balancer, beside the other witnesses.
func refresh(ctx context.Context, w *world) error {
	url, err := w.balanced(ctx)
	if err != nil {
		return err
	}
	early := &earlyEnds{cloud: w.Cloud}
	w.Cloud.Subscribe(cloud.Subscriber{OnTerminate: early.note})

	users := w.Users()
	users.Checks = append(users.Checks, witness.Visitor("load balancer", url, nil))
	seen, err := w.witnessed(ctx, users, func(ctx context.Context) error {
		if err := w.replace(ctx, "master"); err != nil {
			return err
		}
		return w.replace(ctx, "minion")
	})
	return errors.Join(err, seen.Unharmed(), early.err())
}

// balanced creates a LoadBalancer Service with three pods and returns its URL.
func (w *world) balanced(ctx context.Context) (url string, err error) {
	text := strings.Replace(fmt.Sprintf(cluster.Steady, w.Agnhost()), "type: NodePort", "type: LoadBalancer", 1)
	if out, err := w.KubectlInput(ctx, text, "apply", "-f", "-"); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/steady", "--timeout=2m"); err != nil {
		return "", err
	}
	err = w.Await(ctx, "the load balancer", func(ctx context.Context) error {
		name, err := w.Kubectl(ctx, "get", "service", "steady",
			"-o", "jsonpath={.status.loadBalancer.ingress[0].hostname}")
		if err == nil && name == "" {
			err = errors.New("the Service has no address")
		}
		if err != nil {
			return err
		}
		url = "http://" + name + "/hostname"
		_, err = fetch(ctx, url)
		return err
	})
	return url, err
}

// replace refreshes a group's instances, as the module does.
func (w *world) replace(ctx context.Context, group string) error {
	start, before, nodes := time.Now(), w.Cloud.Group(group).Members, len(w.Machines())
	how, err := w.Groups.Refresh(group, false)
	if err = errors.Join(err, w.Cloud.Refresh(group, how)); err != nil {
		return err
	}
	if err := w.Await(ctx, "instance refresh of "+group, func(ctx context.Context) error {
		now := w.Cloud.Group(group)
		if now.Refreshing {
			return fmt.Errorf("the group has %+v", now.Members)
		}
		return w.NodesReady(ctx, nodes)
	}); err != nil {
		return err
	}
	for _, m := range w.Cloud.Group(group).Members {
		if slices.ContainsFunc(before, func(old cloud.Member) bool { return old.InstanceID == m.InstanceID }) {
			return fmt.Errorf("%s was not replaced", m.InstanceID)
		}
	}
	took := time.Since(start).Round(time.Second)
	w.Logf("measured: %d instances of the group %s were replaced within %s", len(before), group, took)
	return nil
}

// earlyEnds records instances that terminated while still registered with a load balancer. Requests sent to them would fail.
type earlyEnds struct {
	cloud *cloud.Cloud
	mu    sync.Mutex
	ids   []string
}

func (e *earlyEnds) note(i *cloud.Instance) {
	for _, b := range e.cloud.LoadBalancers() {
		if slices.Contains(b.Instances, i.ID) {
			e.mu.Lock()
			e.ids = append(e.ids, i.ID)
			e.mu.Unlock()
		}
	}
}

func (e *earlyEnds) err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.ids) > 0 {
		return fmt.Errorf("instances ended that a load balancer still had: %v", e.ids)
	}
	return nil
}

// staying defines two pods on one node: one cannot be evicted, and the other is slow to terminate.
const staying = `apiVersion: apps/v1
kind: Deployment
metadata: {name: guarded}
spec:
  replicas: 1
  selector: {matchLabels: {app: guarded}}
  template:
    metadata: {labels: {app: guarded}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: %s, args: [pause]}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: guarded}
spec: {maxUnavailable: 0, selector: {matchLabels: {app: guarded}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: slow}
spec:
  replicas: 1
  selector: {matchLabels: {app: slow}}
  template:
    metadata: {labels: {app: slow}}
    spec:
      terminationGracePeriodSeconds: 600
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: guarded}}}
      containers: [{name: main, image: %[1]s, args: [pause], lifecycle: {preStop: {sleep: {seconds: 590}}}}]
`

// notice is how much warning EC2 gives before it interrupts a spot instance.
const notice = 2 * time.Minute

// interrupt sends a spot interruption notice and terminates the instance at the deadline. The agent must give up the drain before then and
// name the remaining pods.
func interrupt(ctx context.Context, w *world) error {
	if out, err := w.KubectlInput(ctx, fmt.Sprintf(staying, w.Agnhost()), "apply", "-f", "-"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	for _, name := range []string{"guarded", "slow"} {
		if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/"+name, "--timeout=60s"); err != nil {
			return err
		}
	}
	pods, err := w.ReadyPods(ctx, "app=guarded")
	if err != nil || len(pods) != 1 {
		return fmt.Errorf("%d pods: %w", len(pods), err)
	}
	nodes, id := len(w.Machines()), pods[0].Spec.NodeName
	m := w.Machines()[slices.IndexFunc(w.Machines(), func(m *region.Machine) bool { return m.ID == id })]
	start := time.Now()
	w.Cloud.InterruptSpot(id, start.Add(notice))
	if err := w.gaveUp(ctx, m, start); err != nil {
		return err
	}
	left, err := w.left(ctx, id)
	if err != nil {
		return err
	}
	if len(left) != 2 || !strings.HasPrefix(left[0], "guarded-") || !strings.HasPrefix(left[1], "slow-") {
		return fmt.Errorf("%s still has the pods %v", id, left)
	}
	select {
	case <-time.After(time.Until(start.Add(notice))):
	case <-ctx.Done():
		return ctx.Err()
	}
	w.Cloud.Terminate(id)
	if err := w.Await(ctx, "all pods elsewhere", func(ctx context.Context) error {
		for app, want := range map[string]int{"guarded": 1, "slow": 1} {
			ready, err := w.ReadyPods(ctx, "app="+app)
			if err != nil {
				return err
			}
			if len(slices.DeleteFunc(ready, func(p corev1.Pod) bool { return p.Spec.NodeName == id })) != want {
				return fmt.Errorf("not all pods of %s are ready", app)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	took := time.Since(start.Add(notice)).Round(100 * time.Millisecond)
	w.Logf("measured: its pods run elsewhere %s after the end of the instance", took)
	return w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, nodes) })
}

// gaveUp waits until the agent's journal names both remaining pods, which must happen before the deadline. Meanwhile it logs the output of
// `rekindle status`.
func (w *world) gaveUp(ctx context.Context, m *region.Machine, start time.Time) error {
	ctx, cancel := context.WithDeadline(ctx, start.Add(notice))
	defer cancel()
	said := time.Time{}
	return w.Await(ctx, "the agent gives up", func(ctx context.Context) error {
		if time.Since(said) > notice/4 {
			said = time.Now()
			text, _ := m.Run(ctx, "rekindle", "status") // its exit code says that the node is degraded
			w.Logf("after %s:\n%s", time.Since(start).Round(time.Second), text)
		}
		text, err := m.Run(ctx, "journalctl", "--no-pager", "--output=cat", "--grep=pods that could not be moved")
		if err != nil {
			return err
		}
		if !strings.Contains(text, "guarded-") || !strings.Contains(text, "slow-") {
			return fmt.Errorf("it does not name both pods: %s", text)
		}
		w.Logf("measured: the agent gave up %s after the notice: %s", time.Since(start).Round(time.Second), text)
		return nil
	})
}

// left returns the sorted names of the pods that a drain should move off the node.
func (w *world) left(ctx context.Context, node string) (names []string, err error) {
	client, err := w.Client()
	if err != nil {
		return nil, err
	}
	on := metav1.ListOptions{FieldSelector: "spec.nodeName=" + node}
	pods, err := kube.List[corev1.Pod](ctx, client, kube.Pods, "default", on)
	for _, p := range pods {
		names = append(names, p.Name)
	}
	slices.Sort(names)
	return names, err
}
