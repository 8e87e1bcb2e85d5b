package lint

import (
	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// fewNodes is the largest capacity that gets a warning. It is that of a /20, which looks large. `rekindle doctor` knows the real sizes.
const fewNodes = 16

// podCapacity warns of an overlay that holds few nodes. Only the masters' flags count.
func (l *linter) podCapacity() {
	overlay := l.plan.Network != nil && l.plan.Network.Mode == facts.ModeOverlay
	if !overlay || l.file("/etc/kubernetes/manifests/kube-controller-manager.yaml") == "" {
		return
	}

	if capacity := l.config.PodCapacity(); capacity.Nodes() > 0 && capacity.Nodes() <= fewNodes {
		l.warn("kubernetes.podCIDRs", capacity.String()+"; on the overlay, further nodes cannot run pods",
			config.GrowPodCIDRs+": masters count too, and an instance refresh needs one more in each group")
	}
}
