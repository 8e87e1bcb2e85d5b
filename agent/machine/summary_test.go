package machine

import (
	"testing"

	"rekindle/agent/apply"
)

func TestSummary(t *testing.T) {
	for want, changes := range map[string][]apply.Change{
		"the agent": nil,
		"/etc/motd": {{Kind: "file", Name: "/etc/motd"}},
		"kube-proxy.yaml, kubelet.service": {{Kind: "file", Name: "/etc/motd"}, {Kind: "unit", Name: "kubelet.service"},
			{Kind: "file", Name: "/etc/kubernetes/manifests/kube-proxy.yaml"}},
		"a, b, c, d, 2 more": {{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}, {Name: "e"}, {Name: "f"}},
	} {
		if got := summary(apply.Report{Changes: changes}, nil); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
