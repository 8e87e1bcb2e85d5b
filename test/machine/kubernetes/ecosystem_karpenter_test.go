//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"rekindle/test/machine/kubernetes/cluster"
	"rekindle/test/machine/region"
)

var karpenterScenes = []step{
	{"a master is Ready, and there is no minion", bootLimit, launch(1, 0)},
	{"no pod needs one", time.Minute, func(ctx context.Context, w *world) error {
		_, err := w.Kubectl(ctx, "-n", "kube-system", "scale", "deployment/metrics-server", "--replicas=0")
		return err
	}},
	{"Karpenter is installed", 6 * time.Minute, install("karpenter", "deployment/karpenter")},
	{"its pool is ready", 3 * time.Minute, func(ctx context.Context, w *world) error {
		_, err := w.Kubectl(ctx, "wait", "--for=condition=Ready", "nodepool/minions", "--timeout=170s")
		return err
	}},
	{"a pending pod gets a node", 4 * time.Minute, scaleFromZero},
	{"a new AMI replaces the node", 10 * time.Minute, driftToNewAMI},
	{"the node hangs, and is replaced", 15 * time.Minute, repairHungNode},
	{"the pool outlives its file", 5 * time.Minute, removePoolsFile},
	{"consolidation removes the node", 8 * time.Minute, consolidate},
	{"the guide's command deletes the pool", 3 * time.Minute, func(ctx context.Context, w *world) error {
		_, err := w.Kubectl(ctx, "delete", "nodepool/minions", "ec2nodeclass/minions")
		return err
	}},
}

const sleeper = `apiVersion: apps/v1
kind: Deployment
metadata: {name: sleeper}
spec:
  selector: {matchLabels: {app: sleeper}}
  template:
    metadata: {labels: {app: sleeper}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: sleeper, image: ` + cluster.Busybox + `, command: [sleep, 1d], resources: {requests: {cpu: 500m}}}]
`

// sleepsOn waits until the pod is Ready on an instance of an AMI, or of any if that is "".
func (w *world) sleepsOn(ctx context.Context, ami string) error {
	return w.Await(ctx, "the pod", func(ctx context.Context) error {
		pods, err := w.ReadyPods(ctx, "app=sleeper")
		if err != nil || len(pods) != 1 {
			return fmt.Errorf("%d pods are Ready: %w", len(pods), err)
		}

		i := w.Cloud.Instance(pods[0].Spec.NodeName)
		if i.Tags()["karpenter.sh/nodepool"] != "minions" || ami != "" && i.ImageID != ami {
			return fmt.Errorf("it runs on %s of %s, with the tags %v", i.ID, i.ImageID, i.Tags())
		}
		w.Logf("it runs on %s, an %s of %s", i.ID, i.Type, i.ImageID)
		return nil
	})
}

func scaleFromZero(ctx context.Context, w *world) error {
	if machines := len(w.Machines()); machines != 1 {
		return fmt.Errorf("%d machines run, want only the master", machines)
	}

	start := time.Now()
	if err := w.applyText(ctx, sleeper); err != nil {
		return err
	}
	if err := w.sleepsOn(ctx, ""); err != nil {
		return err
	}
	figure("pod-on-a-new-node", start)
	return nil
}

func driftToNewAMI(ctx context.Context, w *world) error {
	ami, err := w.NewAMI()
	if err != nil {
		return err
	}
	if err := w.sleepsOn(ctx, ami); err != nil {
		return err
	}
	return w.settlesAt(ctx, 2)
}

// repairHungNode dates the node's silence back, because Karpenter waits for half an hour. No reset cures this hang.
func repairHungNode(ctx context.Context, w *world) error {
	node, err := w.Kubectl(ctx, "get", "pods", "-l", "app=sleeper", "-o", "jsonpath={.items[0].spec.nodeName}")
	if err != nil {
		return err
	}
	if err := w.Hang(node, region.Hang{CheckFails: true}); err != nil {
		return err
	}
	if _, err := w.Kubectl(ctx, "wait", "--for=condition=Ready=Unknown", "node/"+node, "--timeout=3m"); err != nil {
		return err
	}

	since := time.Now().Add(-31 * time.Minute).UTC().Format(time.RFC3339)
	patch := fmt.Sprintf(`{"status": {"conditions": [{"type": "Ready", "lastTransitionTime": %q}]}}`, since)
	if _, err := w.Kubectl(ctx, "patch", "node", node, "--subresource=status", "-p", patch); err != nil {
		return err
	}
	if _, err := w.Kubectl(ctx, "wait", "--for=delete", "node/"+node, "--timeout=12m"); err != nil {
		return err
	}
	if err := w.sleepsOn(ctx, ""); err != nil {
		return err
	}
	return w.settlesAt(ctx, 2)
}

func removePoolsFile(ctx context.Context, w *world) error {
	if err := os.RemoveAll(w.Assets + "/addons/31-karpenter-nodes"); err != nil {
		return err
	}
	if err := w.Publish(ctx); err != nil {
		return err
	}
	if _, err := w.Rollout(ctx, "status", "--wait", "--addons"); err != nil {
		return err
	}

	deleted, err := w.Kubectl(ctx, "get", "nodepool/minions", "ec2nodeclass/minions", "-o", "jsonpath={..deletionTimestamp}")
	if err == nil && deleted != "" {
		return fmt.Errorf("it was deleted at %s", deleted)
	}
	return err
}

func consolidate(ctx context.Context, w *world) error {
	if _, err := w.Kubectl(ctx, "delete", "deployment", "sleeper"); err != nil {
		return err
	}
	return w.settlesAt(ctx, 1)
}

// settlesAt waits until there are so many machines and Nodes, and `rekindle status` has no complaint.
func (w *world) settlesAt(ctx context.Context, nodes int) error {
	return w.Await(ctx, "a healthy cluster", func(ctx context.Context) error {
		if err := w.NodesReady(ctx, nodes); err != nil || len(w.Machines()) != nodes {
			return fmt.Errorf("%d machines run: %w", len(w.Machines()), err)
		}
		said, err := w.Command(ctx, "status", w.Store())
		if err == nil {
			w.Log(said)
		}
		return err
	})
}
