//go:build linux

package podnet

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
)

// assignTimeout is how long the controller manager may take to give a Node its pod networks. A shorter time reports a full cluster
// sooner, but also a controller manager that is still starting.
const assignTimeout = 30 * time.Second

// capacity returns how many nodes the overlay's networks hold. The size of this node's own parts is better evidence than its
// configuration, which may lack the masters' flags.
func (r *Reconciler) capacity(all, own []netip.Prefix) (least config.PodCapacity) {
	if len(own) == 0 {
		return r.Configured()
	}
	for _, part := range own {
		for _, network := range all {
			if network.Contains(part.Addr()) {
				least = least.Lesser(config.PodCapacity{Network: network, NodeBits: part.Bits()})
			}
		}
	}
	return least
}

// watchAssignment returns an error once the kubelet has waited too long for the Node's part of the overlay.
func (r *Reconciler) watchAssignment(self *corev1.Node, capacity config.PodCapacity) error {
	notReady := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionFalse
	}
	if self == nil || len(self.Spec.PodCIDRs) > 0 || !slices.ContainsFunc(self.Status.Conditions, notReady) {
		r.unassigned = time.Time{}
		return nil
	}
	if r.unassigned.IsZero() {
		r.unassigned = time.Now()
	}
	if time.Since(r.unassigned) < assignTimeout {
		return nil
	}

	const missing = "Kubernetes has given this Node no part of kubernetes.podCIDRs"
	if capacity.Nodes() == 0 {
		return reasons.Fail(reasons.PodNetworkMissing, "check kubernetes.controllerManager, or set network.mode to vpc or none",
			fmt.Errorf("%s: the overlay needs a controller manager with --allocate-node-cidrs", missing))
	}
	return reasons.Fail(reasons.PodNetworkMissing,
		"if `rekindle status STORE` shows that all are taken, "+config.GrowPodCIDRs+"; otherwise check the masters' kube-controller-manager",
		fmt.Errorf("%s: %s", missing, capacity))
}
