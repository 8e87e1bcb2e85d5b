//go:build kubernetes

// These tests boot a real Kubernetes cluster and exercise it as a user would. They need root, systemd-nspawn, debootstrap and
// /dev/net/tun:
//
//	cd test && go test -tags kubernetes -count=1 -timeout 90m ./machine/kubernetes -args -scenario history
package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/rollout/annotation"
	"rekindle/test/fake/cloud"
	"rekindle/test/machine/kubernetes/cluster"
)

// options describes the run that TestMain prepared.
var options cluster.Options

// world pairs a cluster with the current test.
type world struct {
	*cluster.Cluster
	*testing.T
	size       int           // how many nodes were launched
	booted     time.Duration // until all nodes were Ready
	complaints error         // of the witnesses
}

// step is one stage of a scenario. It starts from the state that the previous step left.
type step struct {
	name  string
	limit time.Duration
	do    func(context.Context, *world) error
}

// TestKubernetes tests a single-master cluster with a separate pod network. The assets come from `rekindle mirror`. Nodes import all
// container images at boot, and the master initialises the Nodes. It is hardened for the CIS benchmark; the other tests have the defaults.
func TestKubernetes(t *testing.T) {
	o, gathered, took, err := cluster.Mirror(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(gathered)
	o.Bare, o.CloudController = true, false
	o.Config = "hardening: cis\ntimeouts: {resync: 15s}\n" + access + taint("published")
	o.Machine = hardenImage
	var first, second *cloud.Key
	life(t, o, []step{
		{"three nodes are Ready", bootLimit, func(ctx context.Context, w *world) error {
			w.UserData += taint("user-data")
			return launch(1, 2)(ctx, w)
		}},
		{"Nodes have the taints of both layers", time.Minute, bothTaints},
		{"kubectl works from outside", time.Minute, func(ctx context.Context, w *world) error { return fromNothing(ctx, w, took) }},
		{"images have the digests of their registry", time.Minute, func(ctx context.Context, w *world) error { return digests(ctx, w, o) }},
		{"a Deployment of six serves", time.Minute, deploy},
		{"pods find Services by name", time.Minute, names},
		{"a pod that always pulls holds no other one up", time.Minute, pull},
		{"logs and exec", time.Minute, talk},
		{"people get access without logging in to a master", time.Minute, people},
		{"pods have roles of their own", 2 * time.Minute, roles},
		{"the metrics server knows all nodes", 2 * time.Minute, top},
		{"pods do not reach the metadata service", time.Minute, metadata},
		{"pods do not reach the agents' ports", time.Minute, agentPorts},
		{"a node does not choose its pod network", time.Minute, ownPodNetwork},
		{"a liar in gossip changes nothing", time.Minute, lies},
		{"published settings reach all nodes", 4 * time.Minute, func(ctx context.Context, w *world) error {
			first = w.newKey()
			return set(ctx, w, encryptWith(o, first))
		}},
		{"Secrets are encrypted", 2 * time.Minute, func(ctx context.Context, w *world) error { return w.under(ctx, first) }},
		{"add-ons follow the store", 2 * time.Minute, follow},
		{"the agents' pods reach the Service, and leave nothing", probeLimit, probed},
		{"all health checks pass", time.Minute, healthy},
		{"a kernel setting that changes is reported", time.Minute, readBack},
		{"another key is published for Secrets", time.Minute, func(ctx context.Context, w *world) error {
			second = w.newKey()
			return w.Change(ctx, encryptWith(o, second, first), setting)
		}},
		{"a minion loses its power for a moment", 2 * time.Minute, powerCut},
		{"a group that gets smaller costs no request", 4 * time.Minute, scaleIn},
		{"a minion is killed", 2 * time.Minute, killMinion},
		{"Secrets are under the other key", 2 * time.Minute, func(ctx context.Context, w *world) error { return w.under(ctx, second) }},
		{"a wrong flag of the API server waits for its window", time.Minute, func(ctx context.Context, w *world) error {
			return w.HoldBadPublication(ctx, encryptWith(o, second, first), setting)
		}},
		{"the only master is terminated with its disk", 3 * time.Minute, killMaster},
		{"its successor reads the Secrets", time.Minute, func(ctx context.Context, w *world) error { return w.under(ctx, second) }},
	})
}

// life opens a cluster and runs the steps until one fails.
func life(t *testing.T, o cluster.Options, steps []step) {
	c, err := cluster.Open(context.WithoutCancel(t.Context()), o)
	if err != nil {
		t.Fatal(err)
	}
	w := &world{Cluster: c, T: t}
	t.Cleanup(func() {
		if refused := c.Net.Refused(); len(refused) > 0 {
			t.Log("the network has refused:", strings.Join(refused, "; "))
		}
		var errs []error
		for _, m := range c.Machines() {
			if t.Failed() {
				errs = append(errs, m.Save(context.Background(), given.Out))
			}
		}
		errs = append(errs, c.Close(), c.SaveLogs(given.Out))
		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
	})
	for _, step := range steps {
		passed := t.Run(step.name, func(t *testing.T) {
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), step.limit)
			defer cancel()
			w.T = t
			if err := step.do(ctx, w); err != nil {
				t.Fatal(err)
			}
			t.Logf("measured: %s", time.Since(start).Round(100*time.Millisecond))
		})
		if !passed {
			break
		}
	}
	if w.complaints != nil {
		t.Error(w.complaints)
	}
}

func launch(masters, minions int) func(context.Context, *world) error {
	return func(ctx context.Context, w *world) error {
		start := time.Now()
		w.size = masters + minions
		if err := w.Launch(masters, minions); err != nil {
			return err
		}
		err := w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, masters+minions) })
		w.booted = time.Since(start)
		return err
	}
}

// web defines a Deployment whose pods reply with their names, its Service, and a client.
const web = `apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 6
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: %s
        args: [netexec, --http-port=8080]
        readinessProbe: {httpGet: {path: /healthz, port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ipFamilyPolicy: PreferDualStack, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: client, image: %[1]s, args: [pause]}]
`

func deploy(ctx context.Context, w *world) error {
	if out, err := w.KubectlInput(ctx, fmt.Sprintf(web, w.Agnhost()), "apply", "-f", "-"); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	for _, name := range []string{"web", "client"} {
		if _, err := w.Kubectl(ctx, "rollout", "status", "deployment/"+name); err != nil {
			return err
		}
	}
	return nil
}

// inClient runs a command in the current client pod.
func (w *world) inClient(ctx context.Context, command ...string) (string, error) {
	return w.Kubectl(ctx, append([]string{"exec", "deployment/client", "--"}, command...)...)
}

// names queries a Service by DNS name until all six pods have answered, across nodes.
func names(ctx context.Context, w *world) error {
	pods := map[string]bool{}
	return w.Await(ctx, "answers of all pods", func(ctx context.Context) error {
		out, err := w.inClient(ctx, "sh", "-c", "for i in 1 2 3 4 5 6 7 8; do curl -sS -m 2 http://web/hostname; echo; done")
		for _, pod := range strings.Fields(out) {
			pods[pod] = true
		}
		if err == nil && len(pods) < 6 {
			err = fmt.Errorf("only %d pods answered", len(pods))
		}
		return err
	})
}

// everywhere runs a pod on each minion.
const everywhere = `apiVersion: apps/v1
kind: DaemonSet
metadata: {name: %s}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: %s, imagePullPolicy: %s, args: [pause]}]
`

// pull starts pods that pull a preloaded image from an unreachable registry. The kubelet then contacts the registry for other pods too,
// unless its configuration at startup allowed them to use the image.
func pull(ctx context.Context, w *world) error {
	if _, err := w.KubectlInput(ctx, fmt.Sprintf(everywhere, "always", w.Agnhost(), "Always"), "apply", "-f", "-"); err != nil {
		return err
	}
	if err := w.Await(ctx, "two pulls", func(ctx context.Context) error {
		out, err := w.Kubectl(ctx, "get", "events", "--field-selector=reason=Pulling", "--output=name")
		if n := len(strings.Fields(out)); err == nil && n < 2 {
			err = fmt.Errorf("%d", n)
		}
		return err
	}); err != nil {
		return err
	}
	if _, err := w.KubectlInput(ctx, fmt.Sprintf(everywhere, "patient", w.Agnhost(), "IfNotPresent"), "apply", "-f", "-"); err != nil {
		return err
	}
	if _, err := w.Kubectl(ctx, "rollout", "status", "daemonset/patient", "--timeout=15s"); err != nil {
		return err
	}
	_, err := w.Kubectl(ctx, "delete", "daemonset", "always", "patient")
	return err
}

func talk(ctx context.Context, w *world) error {
	out, err := w.Kubectl(ctx, "logs", "deployment/web")
	if err == nil && !strings.Contains(out, "Started HTTP server on port 8080") {
		err = fmt.Errorf("logs are %q", out)
	}
	if err != nil {
		return err
	}
	out, err = w.inClient(ctx, "hostname")
	if err == nil && !strings.HasPrefix(out, "client-") {
		err = fmt.Errorf("hostname in the pod is %q", out)
	}
	return err
}

// top waits until the metrics server add-on has metrics for all nodes.
func top(ctx context.Context, w *world) error {
	return w.Await(ctx, "kubectl top nodes", func(ctx context.Context) error {
		out, err := w.Kubectl(ctx, "top", "nodes", "--no-headers")
		if lines := strings.Count(out, "%"); err == nil && lines != 2*3 { // CPU and memory of three nodes
			err = fmt.Errorf("not of three nodes:\n%s", out)
		}
		return err
	})
}

func metadata(ctx context.Context, w *world) error {
	out, err := w.inClient(ctx, "sh", "-c", "curl -s -m 3 http://169.254.169.254/latest/meta-data/; echo $?")
	if code := strings.TrimSpace(out); err == nil && code != "7" && code != "28" { // curl: refused, or timed out
		err = fmt.Errorf("the metadata service is not blocked for a pod: %q", out)
	}
	return err
}

// setting is the kubelet setting that set publishes.
const (
	pods    = 61
	setting = "kubelet: {config: {maxPods: 61}}\n"
)

// set creates a Secret and publishes a kubelet setting. The agents pick it up themselves and restart the kubelets one at a time.
func set(ctx context.Context, w *world, o cluster.Options) error {
	if _, err := w.Kubectl(ctx, "create", "secret", "generic", "password", "--from-literal=of=alice"); err != nil {
		return err
	}
	if err := w.Change(ctx, o, setting); err != nil {
		return err
	}
	return w.Await(ctx, "the setting", func(ctx context.Context) error {
		client, err := w.Client()
		if err != nil {
			return err
		}
		all, err := kube.List[corev1.Node](ctx, client, kube.Nodes, "", metav1.ListOptions{})
		if err != nil {
			return err
		}
		var errs []error
		for _, n := range all {
			_, master := n.Labels[nodecontroller.LabelControlPlane]
			if n.Status.Capacity.Pods().Value() != pods || !master && n.Annotations[annotation.Report] == "" || n.Annotations[annotation.Turn] != "" {
				errs = append(errs, fmt.Errorf("%s has room for %s pods, and %v", n.Name, n.Status.Capacity.Pods(), n.Annotations))
			}
		}
		return errors.Join(errs...)
	})
}

// killMinion terminates a minion. Its pods are rescheduled and its Node is deleted.
func killMinion(ctx context.Context, w *world) error {
	for _, m := range w.Machines() {
		if m.Group != "minion" {
			continue
		}
		w.Cloud.Terminate(m.ID)
		start := time.Now()
		if err := w.Await(ctx, "six pods elsewhere", func(ctx context.Context) error {
			ready, err := w.ReadyPods(ctx, "app=web")
			ready = slices.DeleteFunc(ready, func(p corev1.Pod) bool { return p.Spec.NodeName == m.ID })
			if err == nil && len(ready) < 6 {
				err = fmt.Errorf("%d of 6 are ready", len(ready))
			}
			return err
		}); err != nil {
			return err
		}
		w.Logf("measured: its pods run elsewhere after %s", time.Since(start).Round(100*time.Millisecond))
		return w.Await(ctx, "its Node goes", func(ctx context.Context) error { return w.NodesReady(ctx, 3) })
	}
	return errors.New("there is no minion")
}

// killMaster terminates the only master with its disk. Its successor restores etcd, and pods serve meanwhile.
func killMaster(ctx context.Context, w *world) error {
	before, err := w.Kubectl(ctx, "get", "deployment/web", "-o", "jsonpath={.metadata.uid}")
	if err != nil {
		return err
	}
	for _, m := range w.Machines() {
		if m.Group == "master" {
			w.Cloud.Terminate(m.ID)
		}
	}
	start := time.Now()
	w.Cloud.Settle() // a master answers until its machine has ended
	if err := w.Await(ctx, "the API of the next master", func(ctx context.Context) error {
		after, err := w.Kubectl(ctx, "get", "deployment/web", "-o", "jsonpath={.metadata.uid}", "--request-timeout=3s")
		if err == nil && after != before {
			return fmt.Errorf("the Deployment was %s and is %s", before, after)
		}
		return err
	}); err != nil {
		return err
	}
	w.Logf("measured: the API returns the same objects after %s", time.Since(start).Round(100*time.Millisecond))
	if err := w.Await(ctx, "nodes", func(ctx context.Context) error { return w.NodesReady(ctx, 3) }); err != nil {
		return err
	}
	w.Logf("measured: all three nodes are Ready after %s", time.Since(start).Round(100*time.Millisecond))
	// A lease transition would mean that the new scheduler had to wait for the old one's lease to expire.
	taken, err := w.Kubectl(ctx, "get", "lease/kube-scheduler", "--namespace=kube-system", "-o", "jsonpath={.spec.leaseTransitions}")
	if err == nil && taken != "0" {
		err = fmt.Errorf("the scheduler's lease was taken over %s times, not made anew", taken)
	}
	return errors.Join(err, names(ctx, w))
}
