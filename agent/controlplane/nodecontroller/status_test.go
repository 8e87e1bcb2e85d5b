package nodecontroller

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/status/reasons"
)

func TestStatus(t *testing.T) {
	says := func(message string) *corev1.Node {
		n := newNode("i-0a", false)
		n.Status.Conditions[0].Message = message
		return n
	}
	fresh := newNode("i-0a", true, taint(taintUninitialised, corev1.TaintEffectNoSchedule))
	for _, c := range []struct {
		name string
		node *corev1.Node
		err  error
		want reasons.Reason
	}{
		{"ready", newNode("i-0a", true), nil, ""},
		{"not registered", nil, nil, reasons.NodeNotRegistered},
		{"no network", says("container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: cni plugin not initialized"),
			nil, reasons.NodeNetworkNotReady},
		{"another cause", says("PLEG is not healthy"), nil, reasons.NodeNotReady},
		{"no Ready condition", new(corev1.Node), nil, reasons.NodeNotReady},
		{"new", fresh, nil, reasons.NodeUninitialized},
		{"silent", newNode("i-0a", true), errors.New("connection refused"), reasons.APIServerSilent},
		{"refused", nil, apierrors.NewUnauthorized("Unauthorized"), reasons.NodeRefused},
	} {
		got := Status(c.node, c.err)
		if got.Reason != c.want || got.Ready != (c.want == "") || !got.Ready && (got.Message == "" || got.Hint == "") {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
	if got := Status(fresh, nil); len(got.Taints) != 1 || got.Taints[0] != taintUninitialised+":NoSchedule" || len(got.Conditions) != 1 {
		t.Errorf("%+v", got)
	}
}
