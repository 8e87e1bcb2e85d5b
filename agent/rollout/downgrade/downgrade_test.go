package downgrade_test

import (
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/node/nodetest"
	"rekindle/agent/rollout/downgrade"
)

func master(t *testing.T, version, kubernetes, more string) downgrade.Master {
	t.Helper()
	n := nodetest.Planned(t, "master", "kubernetes: {version: "+version+kubernetes+"}\n"+more)
	return downgrade.Master{Version: version, Plan: n.Want}
}

func nodeWith(kubelet string, labels map[string]string) corev1.Node {
	return corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{KubeletVersion: kubelet}}}
}

func TestCheck(t *testing.T) {
	const policies = "apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies/"
	const podRoles = "access: {pods: [{serviceAccount: default/app, role: app}]}"
	for name, c := range map[string]struct {
		later, earlier string // more settings of Kubernetes
		both           string // more lines of cluster.yaml
		objects        map[string]any
		silent         bool
		want           string
	}{
		"old kubelets": {objects: map[string]any{"api/v1/nodes/i-1": nodeWith("v1.35.12", nil)}},
		"a master's kubelet": {
			objects: map[string]any{"api/v1/nodes/i-1": nodeWith("v1.36.8", map[string]string{nodecontroller.LabelControlPlane: ""})},
		},
		"a newer kubelet": {objects: map[string]any{"api/v1/nodes/i-1": nodeWith("v1.36.8", nil)}, want: "the kubelet is newer on i-1: terminate"},
		"a new kind": {
			objects: map[string]any{policies + "sidecars": kubetest.Object{}},
			want:    "MutatingAdmissionPolicy.admissionregistration.k8s.io: delete sidecars",
		},
		"a kind that is served as beta": {objects: map[string]any{policies + "sidecars": kubetest.Object{}}, both: podRoles},
		"a beta kind without its gate": {
			objects: map[string]any{policies + "sidecars": kubetest.Object{}},
			earlier: ", apiServer: {extraArgs: {runtime-config: api/beta=true}}",
			want:    "delete sidecars",
		},
		"no answer":                 {silent: true, want: "does not answer"},
		"an alpha gate":             {later: ", featureGates: {APIServingWithRoutine: true}", want: "APIServingWithRoutine is on"},
		"an alpha gate that is off": {later: ", featureGates: {APIServingWithRoutine: false}"},
		"a beta gate":               {later: ", featureGates: {APIResponseCompression: true}"},
		"alpha APIs":                {later: ", apiServer: {extraArgs: {runtime-config: api/alpha=true}}", want: "with api/alpha"},
	} {
		server, client := kubetest.New(t)
		for at, object := range c.objects {
			server.Put(t, at, object)
		}
		if c.silent {
			server.Refuse(func(*http.Request) int { return http.StatusForbidden })
		}

		err := downgrade.Check(t.Context(), client, master(t, "1.36.8", c.later, c.both), master(t, "1.35.12", c.earlier, c.both))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}

func TestAnUnknownMinorHasNoWayBack(t *testing.T) {
	if got := master(t, "1.39.0", `, tryMinor: "1.39"`, "").Obstacles(); len(got) != 1 || !strings.Contains(got[0], "upgrade the agent") {
		t.Errorf("got %q, want the advice to upgrade the agent", got)
	}
}
