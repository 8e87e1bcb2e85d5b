package readiness

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/status"
)

// A master is not ready until its etcd member is a voter. Otherwise an instance refresh would proceed and terminate a voter.
func TestLearnerIsNotReady(t *testing.T) {
	tracker := &Tracker{Base: node.New(t.TempDir(), "v1", nil, nil, false)}
	tracker.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", nil)
	defer tracker.Recorder.Close()
	for _, learner := range []bool{true, false} {
		tracker.Recorder.Etcd("main", func(e *status.Etcd) {
			e.Member, e.Members = "i-1", []status.EtcdMember{{Name: "i-1", Learner: learner}, {Name: "i-2", Learner: true}}
		})
		if got := (probe.Machine{Base: tracker.Base}).Run(t.Context(), probe.Voter); (len(got) > 0) != learner {
			t.Errorf("learner %t: %v", learner, got)
		}
	}
}

func TestEvaluate(t *testing.T) {
	start := time.Date(2026, 3, 14, 9, 26, 53, 0, time.UTC)
	network, turn := errors.New("no network"), errors.New("no turn")
	for _, c := range []struct {
		name  string
		is    conditions
		after time.Duration // since the plan was applied
		want  status.State
		why   error
	}{
		{"the boot is under way", conditions{kubernetes: network}, 0, "", nil},
		{"no kubelet", conditions{applied: start}, 0, status.StateReady, nil},
		{"Kubernetes is waited for", conditions{applied: start, kubernetes: network}, time.Minute, status.StateBooting, network},
		{"for too long", conditions{applied: start, kubernetes: network}, joinLimit, status.StateDegraded, network},
		{"lost for a moment", conditions{applied: start, kubernetes: network, ready: true, lost: start.Add(time.Hour)}, time.Hour + 10*time.Second, "", nil},
		{"lost", conditions{applied: start, kubernetes: network, ready: true, lost: start.Add(time.Hour)}, time.Hour + lostLimit, status.StateDegraded, network},
		{"something is left to apply", conditions{applied: start, plan: turn, kubernetes: network}, 0, status.StateDegraded, turn},
	} {
		if got, why := c.is.evaluate(start.Add(c.after)); got != c.want || !errors.Is(why, c.why) {
			t.Errorf("%s: %q, %v", c.name, got, why)
		}
	}
	s := conditions{applied: start, ready: true}
	s.setKubernetes(network, false, start.Add(time.Hour))
	s.setKubernetes(network, false, start.Add(2*time.Hour))
	if !s.lost.Equal(start.Add(time.Hour)) {
		t.Errorf("lost since %s, and it was before", s.lost)
	}
}

// The last known Node stays valid during a short API server outage.
func TestShortOutageIsIgnored(t *testing.T) {
	silent := errors.New("connection refused")
	if err := persistent(new(corev1.Node), silent, time.Now()); err != nil {
		t.Error(err)
	}
	if err := persistent(new(corev1.Node), silent, time.Now().Add(-silenceLimit)); err == nil {
		t.Error("a long outage is not reported")
	}
	if err := persistent(nil, silent, time.Now()); err == nil {
		t.Error("an outage without a known Node is not reported")
	}
}
