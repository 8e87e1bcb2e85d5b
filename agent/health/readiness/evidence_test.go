package readiness

import (
	"testing"
	"time"

	"rekindle/agent/health/probe"
	"rekindle/agent/plan"
)

// A rollback stops etcd on purpose, and an API server exits without its etcd. Neither may refuse a publication.
func TestWhatEtcdExplains(t *testing.T) {
	want := &plan.Plan{Etcd: []plan.Etcd{{Name: "main", Unit: "etcd-main.service"}}}
	halted, haltedLongAgo := etcdState{halted: time.Now()}, etcdState{halted: time.Now().Add(-haltExplains)}
	up, away := etcdState{answers: func() bool { return true }}, etcdState{answers: func() bool { return false }}

	for _, c := range []struct {
		name    string
		etcd    etcdState
		failure Failure
		shared  bool
	}{
		{"a member that was never halted", etcdState{}, Failure{Probe: probe.Etcd}, false},
		{"a halted member", halted, Failure{Probe: probe.Etcd}, true},
		{"its unit", halted, Failure{Probe: probe.Units, Component: "etcd-main.service"}, true},
		{"its missing pod", halted, Failure{Probe: probe.EtcdPods}, true},
		{"its crashing pod", halted, Failure{Probe: probe.EtcdPods, Starts: 3}, false},
		{"another unit", halted, Failure{Probe: probe.Units, Component: "kubelet.service"}, false},
		{"a member long after a halt", haltedLongAgo, Failure{Probe: probe.Etcd}, false},
		{"an API server whose remote etcd is away", away, Failure{Probe: probe.APIServerPod, Shared: true}, true},
		{"an API server whose remote etcd answers", up, Failure{Probe: probe.APIServerPod, Shared: true}, false},
	} {
		if got := c.etcd.isShared(want, c.failure); got != c.shared {
			t.Errorf("%s: got shared %t, want %t", c.name, got, c.shared)
		}
	}
}
