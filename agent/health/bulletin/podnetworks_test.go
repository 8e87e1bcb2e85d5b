package bulletin

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
)

func TestNodeCountsCompareNodesWithPodNetworks(t *testing.T) {
	const network = "10.42.0.0/23"
	served := &corev1.Node{Spec: corev1.NodeSpec{PodCIDRs: []string{"10.42.0.0/24"}}}
	with := func(c corev1.NodeCondition) *corev1.Node {
		return &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{c}}}
	}
	waits := with(corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Message: "cni plugin not initialized"})
	needsNone := with(corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue})

	for name, c := range map[string]struct {
		overlay bool
		all     []*corev1.Node
		want    PodNetworks
	}{
		"a part is free":                {true, []*corev1.Node{served, waits}, PodNetworks{network, 2, 1, 0}},
		"all are taken":                 {true, []*corev1.Node{served, served, waits}, PodNetworks{network, 2, 2, 1}},
		"pods have other addresses":     {false, []*corev1.Node{served, served, needsNone}, PodNetworks{}},
		"another plugin uses the parts": {false, []*corev1.Node{served, served, waits}, PodNetworks{network, 2, 2, 1}},
	} {
		nodes := &Nodes{All: map[string]*corev1.Node{}, Overlay: c.overlay,
			Capacity: config.PodCapacity{Network: netip.MustParsePrefix(network), NodeBits: 24}}
		for i, n := range c.all {
			nodes.All[fmt.Sprint(i)] = n
		}
		if got := Count(nil, nodes).PodNetworks; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestNodesThatFailAHealthCheckAreNamed(t *testing.T) {
	n := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
		{Type: corev1.NodeReady, Status: corev1.ConditionTrue},
		{Type: ConditionProblem, Status: corev1.ConditionTrue, Message: "clock: it is off; settings: a is 0, but b sets 1: read this"},
	}}}
	got := Count(nil, &Nodes{All: map[string]*corev1.Node{"a": n}}).Groups
	if len(got) != 1 || got[0].Failing != "clock, settings" || len(got[0].Names) != 1 {
		t.Errorf("got %+v, want the Node a with its two checks", got)
	}
}
