package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/kube"
	"rekindle/agent/status/progress"
	lab "rekindle/test/lab/region"
	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

// Metric names, in chronological order.
const (
	masterReady = "node_ready_seconds_master"
	minionReady = "node_ready_seconds_minion"
	firstPod    = "first_pod_seconds"   // from the launch of the minion
	apiBack     = "api_back_seconds"    // from the termination of the only master
	masterBack  = "master_back_seconds" // until its successor's Node is Ready

	apiBackHeld = "api_back_seconds_bad_publication" // as apiBack, while a bad publication waits for its window

	agentShare = "agent_share_percent" // the agent's own share of both nodes' time to Ready
)

// waiting is a pod that stays pending until a minion joins.
const waiting = `apiVersion: v1
kind: Pod
metadata: {name: first, namespace: default}
spec:
  automountServiceAccountToken: false
  containers: [{name: first, image: %q, args: [pause]}]
`

// bench boots a series of clusters with one master and one minion, and one of kubeadm after each. It prints median timings.
// The machines match the setup in docs/tutorials/aws.md:
// container images are baked in, and pods have VPC addresses.
func bench(ctx context.Context, o cluster.Options, runs int) error {
	o.Prefixes = 1
	all := map[string][]float64{}
	for i := range runs {
		ours := o
		ours.Kubeadm = false
		took, own, err := once(ctx, ours)
		if err == nil {
			err = onceByKubeadm(ctx, o, took)
		}
		if err != nil {
			return fmt.Errorf("run %d: %w", i+1, err)
		}
		for name, d := range took {
			all[name] = append(all[name], d.Seconds())
		}
		all[agentShare] = append(all[agentShare], 100*own.Seconds()/(took[masterReady]+took[minionReady]).Seconds())
	}
	median := func(name string) float64 {
		slices.Sort(all[name])
		return all[name][len(all[name])/2]
	}
	for _, name := range []string{masterReady, minionReady, firstPod, apiBack, masterBack, apiBackHeld, kubeadmMaster, kubeadmMinion} {
		fmt.Printf("%s %.1f s\n", name, median(name))
	}
	fmt.Printf("ratio_master %.2f x\nratio_minion %.2f x\n", median(masterReady)/median(kubeadmMaster), median(minionReady)/median(kubeadmMinion))
	fmt.Printf("%s %.1f %%\n", agentShare, median(agentShare))
	return nil
}

// once measures one cluster, from the launch of its master until it has been replaced twice. own is the time that both agents
// spent on their own work before the Nodes were Ready.
func once(ctx context.Context, o cluster.Options) (took map[string]time.Duration, own time.Duration, err error) {
	c, err := cluster.Open(context.WithoutCancel(ctx), o)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	took = map[string]time.Duration{}
	since := func(name string, start time.Time) {
		took[name] = time.Since(start)
		fmt.Fprintf(os.Stderr, "%s %.1f s\n", name, took[name].Seconds())
	}
	launch := func(group, profile, name string) (id string, start time.Time, err error) {
		start = time.Now()
		if err := c.Group(group, profile, 1); err != nil {
			return "", start, err
		}
		err = c.Await(ctx, name, func(ctx context.Context) (err error) {
			id, err = readyNode(ctx, c, group)
			return err
		})
		since(name, start)
		return id, start, err
	}
	master, _, err := launch("master", lab.MasterProfile, masterReady)
	if err != nil {
		return nil, 0, err
	}
	if err := c.Await(ctx, "a pod that waits", func(ctx context.Context) error { // fails until a controller creates the service account
		_, err := c.KubectlInput(ctx, fmt.Sprintf(waiting, c.Agnhost()), "apply", "-f", "-")
		return err
	}); err != nil {
		return nil, 0, err
	}
	minion, start, err := launch("minion", lab.NodeProfile, minionReady)
	if err != nil {
		return nil, 0, err
	}
	if err := c.Await(ctx, "the first pod", func(ctx context.Context) error {
		phase, err := firstPodIs(ctx, c)
		if err == nil && phase != corev1.PodRunning {
			err = fmt.Errorf("it is %s", phase)
		}
		return err
	}); err != nil {
		return nil, 0, err
	}
	since(firstPod, start)
	draw := func(id, name string) error {
		return c.Await(ctx, "the end of its boot", func(ctx context.Context) error {
			return c.Picture(ctx, id, filepath.Join(given.Out, "boot-"+name+".svg"))
		})
	}
	if err := errors.Join(draw(master, "master"), draw(minion, "minion")); err != nil {
		return nil, 0, err
	}
	for _, m := range c.Machines() {
		boot, err := m.Node().Timeline()
		if err != nil {
			return nil, 0, err
		}
		own += ownWork(boot)
	}
	for _, m := range c.Machines() {
		if err := m.Save(ctx, given.Out); err != nil {
			return nil, 0, err
		}
	}

	start = time.Now()
	err = replaceMaster(ctx, c, master)
	since(apiBack, start)
	if err == nil {
		err = c.Await(ctx, "the next master", func(ctx context.Context) (err error) {
			master, err = readyNode(ctx, c, "master")
			return err
		})
		since(masterBack, start)
	}
	if err != nil {
		return nil, 0, err
	}

	if err := errors.Join(draw(master, "successor"), c.HoldBadPublication(ctx, o, "")); err != nil {
		return nil, 0, err
	}
	start = time.Now()
	err = replaceMaster(ctx, c, master)
	since(apiBackHeld, start)
	return took, own, err
}

// replaceMaster terminates the only master, and waits until its successor's API server answers.
func replaceMaster(ctx context.Context, c *cluster.Cluster, master string) error {
	c.Cloud.Terminate(master)
	return c.Await(ctx, "the API of the next master", func(ctx context.Context) error {
		if slices.ContainsFunc(c.Machines(), func(m *region.Machine) bool { return m.ID == master }) {
			return errors.New("the old one is still there")
		}
		_, err := firstPodIs(ctx, c)
		return err
	})
}

// ownWork returns the wall time covered by a boot's steps, which may overlap. It excludes steps that wait for services to start.
func ownWork(boot *progress.Timeline) (own time.Duration) {
	var until time.Time
	for _, step := range slices.SortedFunc(slices.Values(boot.Root.Steps), func(a, b *progress.Span) int { return a.Start.Compare(b.Start) }) {
		if step.Name == "units" || step.Name == "etcd: confirm" || !step.End.After(until) {
			continue
		}
		if step.Start.After(until) {
			until = step.Start
		}
		own += step.End.Sub(until)
		until = step.End
	}
	return own
}

// readyNode returns the ID of an instance in the group whose Node is Ready.
func readyNode(ctx context.Context, c *cluster.Cluster, group string) (id string, err error) {
	client, err := c.Client()
	if err != nil {
		return "", err
	}
	for _, m := range c.Machines() {
		if m.Group != group {
			continue
		}
		node, err := kube.Get[corev1.Node](ctx, client, kube.Nodes, "", m.ID)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}) {
			return m.ID, nil
		}
	}
	return "", errors.New("no Node of the group is Ready")
}

// firstPodIs returns the phase of the pod named "first".
func firstPodIs(ctx context.Context, c *cluster.Cluster) (corev1.PodPhase, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	client, err := c.Client()
	if err != nil {
		return "", err
	}
	pod, err := kube.Get[corev1.Pod](ctx, client, kube.Pods, "default", "first")
	if err != nil {
		return "", err
	}
	return pod.Status.Phase, nil
}
