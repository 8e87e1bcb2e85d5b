package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/apply"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/probe"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/latest"
)

// units fakes systemd. Units that it does not list are active.
type units struct {
	apply.Units
	states map[string]apply.UnitState
}

func (u units) State(_ context.Context, name string) (apply.UnitState, error) {
	if state, ok := u.states[name]; ok {
		return state, nil
	}
	return apply.UnitState{Active: "active"}, nil
}

func (units) Cause(context.Context, string) string { return "unknown flag: --x" }

// newTracker returns a tracker whose loops end with the test.
func newTracker(t *testing.T) *Tracker {
	b := node.New(t.TempDir(), "v1", units{}, slog.New(slog.DiscardHandler), false)
	tracker := NewTracker(b, newPods{latest.New[newpod.Results]()}, func(string) time.Time { return time.Time{} }, nil)
	setNewPods(tracker, newpod.Passed)
	tracker.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", nil)
	tracker.Spawn = func(loop func(context.Context)) { tracker.Background.Go(func() { loop(t.Context()) }) }
	t.Cleanup(func() {
		tracker.Background.Wait()
		tracker.Recorder.Close()
	})
	return tracker
}

// minion returns a node that registers, and has no static pods.
func minion() *node.Node {
	return &node.Node{Inputs: &node.Inputs{}, Want: &plan.Plan{
		Units: []plan.Unit{{Name: "kubelet.service", State: plan.Started}},
		Files: []plan.File{{Path: kube.NodeConfig}},
	}}
}

var readyNode = &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}

// addPod adds a static pod to a plan and to the disk. The test has no container runtime, so the pod fails.
func addPod(t *testing.T, tracker *Tracker, want *plan.Plan, name string) {
	file := "/etc/kubernetes/manifests/" + name + ".yaml"
	want.Files = append(want.Files, plan.File{Path: file})
	path := filepath.Join(tracker.Host.Root(), file)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte("kind: Pod\nmetadata: {name: "+name+"}"), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// unhealthyMember returns an etcd member that reports a reason for being unhealthy.
func unhealthyMember(t *testing.T, name, reason string) plan.Etcd {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"health": "false", "reason": %q}`, reason)
	}))
	t.Cleanup(server.Close)
	return plan.Etcd{Name: name, Base: map[string]any{"listen-metrics-urls": server.URL}}
}

func TestFailuresAreInDependencyOrder(t *testing.T) {
	tracker, n := newTracker(t), minion()
	tracker.OwnNode.Set(readyNode, nil)
	if got := failures(t, tracker, n); len(got) > 0 {
		t.Fatalf("a node that works has the failures %v", got)
	}

	states := map[string]apply.UnitState{
		"kubelet.service": {Active: "activating", Sub: "auto-restart"},
		"done.service":    {Active: "inactive", Type: "oneshot"},
		"skipped.service": {Active: "inactive", Skipped: true},
		"stopped.service": {Active: "inactive"},
	}
	tracker.Units = units{states: states}
	n.Want.Units = append(n.Want.Units, plan.Unit{Name: "done.service", State: plan.Started},
		plan.Unit{Name: "skipped.service", State: plan.Started}, plan.Unit{Name: "stopped.service", State: plan.Stopped})
	for _, name := range []string{"kube-proxy", "kube-apiserver", "etcd-main"} {
		addPod(t, tracker, n.Want, name)
	}
	n.Want.Certs = []plan.Cert{{Path: "/etc/kubernetes/scheduler.conf", Kubeconfig: "https://127.0.0.1:1"}}
	n.Want.Etcd = []plan.Etcd{unhealthyMember(t, "main", "RAFT NO LEADER"), unhealthyMember(t, "events", "ALARM CORRUPT")}
	tracker.OwnNode.Set(nil, errors.New("connection\nrefused"))
	tracker.Recorder.GossipOff(errors.New("no keys"))
	tracker.Recorder.JoinOff(errors.New("port in use"))
	tracker.Recorder.SetWarnings(reasons.ConfigWarning, "", "harmless")
	setNewPods(tracker, newpod.Failed)

	var got []string
	for _, f := range failures(t, tracker, n) {
		got = append(got, fmt.Sprint(f.Component, " ", f.Shared))
		if f.Why == "" || strings.Contains(f.Why, "\n") {
			t.Errorf("%s: got %q, want one line", f.Component, f.Why)
		}
	}
	want := []string{"kubelet.service false", "runtime false", "pod etcd-main false", "etcd main true", "etcd events false", "pod kube-apiserver false",
		"API server false", "Node true", "pod kube-proxy false", "new pod false", "JoinNotServed false", "GossipOff true", "Service false"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("components, and whether they are shared (-want +got):\n%s", diff)
	}

	if got := failures(t, tracker, n)[0].Why; got != "unknown flag: --x" {
		t.Errorf("got %q, want the unit's own error", got)
	}

	n.Want.Etcd = nil
	if got := tracker.machine(Settings{}, n.Want, status.Node{}).Run(t.Context(), probe.APIServer); !got[0].Shared {
		t.Error("an API server without local etcd is not shared")
	}
}

// newPods fakes the results of new pods.
type newPods struct{ *latest.Value[newpod.Results] }

func (p newPods) Results() (newpod.Results, <-chan struct{}) {
	results, changed, _ := p.Get()
	return results, changed
}

func setNewPods(tracker *Tracker, state newpod.State) {
	r := newpod.Result{State: state, Why: "the cause"}
	tracker.newPods.(newPods).Set(newpod.Results{Runtime: r, Pod: r, Service: r}, nil)
}

func TestTrialWaitsOnlyForPodsThatCanStart(t *testing.T) {
	tracker := newTracker(t)
	tracker.OwnNode.Set(readyNode, nil)
	for state, want := range map[newpod.State]int{newpod.Pending: 3, newpod.Failed: 3, newpod.Skipped: 0} {
		setNewPods(tracker, state)
		got := failures(t, tracker, minion())
		if len(got) != want {
			t.Errorf("state %d: got %+v, want %d entries", state, got, want)
		}
		for _, f := range got {
			if f.Unknown != (state == newpod.Pending) || f.Minor != (f.Component == ComponentService) {
				t.Errorf("state %d: got %+v, want Unknown only while pending, and only the Service Minor", state, f)
			}
		}
	}
}

func TestReadyNeedsANewPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, n := newTracker(t), minion()
		setNewPods(tracker, newpod.Pending)
		watcher := tracker.Watcher(SettingsOf(n), n.Want)
		watcher.Begin()
		tracker.OwnNode.Set(readyNode, nil)
		tracker.Booted(Boot{}, progress.NewTimeline("boot", time.Now()), nil)

		for _, step := range []struct {
			pods newpod.State
			want status.State
			says string
		}{
			{newpod.Pending, status.StateBooting, "runtime: the cause"},
			{newpod.Passed, status.StateReady, ""},
			{newpod.Pending, status.StateReady, ""},
			{newpod.Failed, status.StateDegraded, "runtime: the cause"},
			{newpod.Pending, status.StateDegraded, ""},
			{newpod.Skipped, status.StateReady, ""},
		} {
			setNewPods(tracker, step.pods)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			watcher.Run(ctx) // each step also stops the watcher and runs it again
			cancel()
			expectAfter(t, tracker, 0, step.want, step.says)
		}
	})
}

func failures(t *testing.T, tracker *Tracker, n *node.Node) []Failure {
	return tracker.Failures(t.Context(), SettingsOf(n), n.Want, n.Services)
}
