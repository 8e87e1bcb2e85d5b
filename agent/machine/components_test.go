package machine

import (
	"strings"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/kubelet"
)

func TestWhatAChangeTouches(t *testing.T) {
	for _, c := range []struct {
		change   apply.Change
		settings []string
		touches  string
		spares   bool
	}{
		{change: apply.Change{Kind: "file", Name: "/etc/motd"}, spares: true},
		{change: apply.Change{Kind: "file", Name: "/etc/motd"}, settings: []string{"metrics"}, touches: "MetricsNotServed"},
		{change: apply.Change{Kind: "file", Name: kubelet.ManifestDir + "/kube-proxy.yaml"}, touches: "Service, pod kube-proxy", spares: true},
		{change: apply.Change{Kind: "file", Name: kubelet.ManifestDir + "/etcd-main.yaml"}, touches: "pod etcd-main"},
		{change: apply.Change{Kind: "etcd", Name: "main"}, touches: "etcd main"},
		{change: apply.Change{Kind: "unit", Name: "kubelet.service"}, touches: "Node, kubelet.service"},
		{change: apply.Change{Kind: "unit", Name: "kubelet.service", Drift: true}},
	} {
		preview := apply.Report{Changes: []apply.Change{c.change}}
		got, spares := strings.Join(touches(preview, c.settings), ", "), sparesEtcd(preview, c.settings)
		if got != c.touches || spares != c.spares {
			t.Errorf("%s touches %q and spares etcd: %t, want %q and %t", c.change, got, spares, c.touches, c.spares)
		}
	}
}
