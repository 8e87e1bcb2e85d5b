//go:build linux

package podnet

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
)

func TestCapacityFollowsTheNodesOwnParts(t *testing.T) {
	p := newPodNode(t)
	all := prefixes("10.42.0.0/16", "fd00:96::/60")
	p.Configured = func() config.PodCapacity { return config.PodCapacity{Network: all[0], NodeBits: 24} }

	for own, want := range map[string]int{"": 256, "10.42.0.64/26": 1024, "10.42.0.0/24 fd00:96::/64": 16, "10.43.0.0/24": 0} {
		if got := p.capacity(all, prefixes(strings.Fields(own)...)).Nodes(); got != want {
			t.Errorf("with %q: got room for %d nodes, want %d", own, got, want)
		}
	}
}

func TestNodeWithoutAPartIsReportedAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, self := newPodNode(t), nodeWith()
		self.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse}}
		capacity := config.PodCapacity{Network: prefixes("10.42.0.0/23")[0], NodeBits: 24}

		if err := p.watchAssignment(self, capacity); err != nil {
			t.Errorf("at once: got %v, want patience", err)
		}
		time.Sleep(assignTimeout)
		if err := p.watchAssignment(self, capacity); err == nil || !strings.Contains(err.Error(), "room for 2 nodes") {
			t.Errorf("later: got %v, want the capacity", err)
		}
		if err := p.watchAssignment(self, config.PodCapacity{}); err == nil || !strings.Contains(err.Error(), "allocate-node-cidrs") {
			t.Errorf("without allocation: got %v, want the flag", err)
		}

		self.Spec.PodCIDRs = []string{"10.42.1.0/24"}
		if err := p.watchAssignment(self, capacity); err != nil {
			t.Errorf("with a part: got %v, want nothing", err)
		}
	})
}
