//go:build kubernetes

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"rekindle/test/machine/region"
)

// probeLimit allows for two more probes. On a busy host the kubelet ends the probe's pods before they connect. The agent then skips the
// probe, and tries again after a minute.
const probeLimit = 3 * time.Minute

// probed waits until a pod of each agent has reached the Service, and checks that those pods have left the machines as they were.
func probed(ctx context.Context, w *world) error {
	return w.Await(ctx, "the probe's pods to pass and go", func(ctx context.Context) error {
		var errs []error
		for _, m := range w.Machines() {
			errs = append(errs, hasProbed(ctx, m))
		}
		pods, err := w.Kubectl(ctx, "get", "pods", "--namespace=kube-system", "--output=name")
		if strings.Contains(pods, "rekindle-probe") {
			err = fmt.Errorf("a probe's pod is left: %s", pods)
		}
		return errors.Join(append(errs, err)...)
	})
}

func hasProbed(ctx context.Context, m *region.Machine) error {
	_, err := m.Run(ctx, "sh", "-exc", `
		said=$(journalctl _SYSTEMD_INVOCATION_ID=$(systemctl show rekindle -P InvocationID) | grep 'new pod:')
		echo "$said" | grep -q 'new pod: passed probe=Service'
		test -e /bin
		left=$(PATH=$PATH:/opt/containerd/bin ctr -n k8s.io containers list -q 'labels."rekindle/probe"')
		test -z "$left" -a ! -e /run/rekindle/probe-pod.log`)
	return err
}

// probedWhenFull makes the minions full and cordoned, and their network plugin foreign. New agents must pass there, and evict nothing.
func probedWhenFull(ctx context.Context, w *world) error {
	if _, err := w.Kubectl(ctx, "create", "deployment", "filler", "--image=registry.k8s.io/pause:3.10.1", fmt.Sprint("--replicas=", fewPods)); err != nil {
		return err
	}
	err := w.Await(ctx, "a full minion", func(ctx context.Context) error {
		events, err := w.Kubectl(ctx, "get", "events")
		if !strings.Contains(events, "Too many pods") {
			return errors.Join(err, errors.New("the scheduler still finds room"))
		}
		return nil
	})
	if err != nil {
		return err
	}

	for _, m := range w.Machines() {
		_, errCordon := w.Kubectl(ctx, "cordon", m.ID)
		_, err := m.Run(ctx, "sh", "-ec", "cd /etc/cni/net.d; cp 10-rekindle.conflist 05-foreign.conflist; systemctl restart rekindle")
		if err := errors.Join(errCordon, err); err != nil {
			return err
		}
	}
	if err := probed(ctx, w); err != nil {
		return err
	}

	events, err := w.Kubectl(ctx, "get", "events")
	if strings.Contains(events, "Killing") {
		return fmt.Errorf("a pod had to make room:\n%s", events)
	}
	return err
}

// fewPods is the kubelets' maxPods in TestProbeOnAFullNode.
const fewPods = 9

func TestProbeOnAFullNode(t *testing.T) {
	o := options
	o.Config = fmt.Sprintf("kubelet: {config: {maxPods: %d}}\n", fewPods)
	life(t, o, []step{
		{"two nodes are Ready", bootLimit, launch(1, 1)},
		{"the probe passes on a full, cordoned node with a foreign plugin", 3 * time.Minute, probedWhenFull},
	})
}
