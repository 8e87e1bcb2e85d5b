package readiness

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/apply"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
	"rekindle/agent/status"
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
	tracker := &Tracker{Base: node.New(t.TempDir(), "v1", units{}, slog.New(slog.DiscardHandler), false)}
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
	if got := tracker.Failures(t.Context(), n); len(got) > 0 {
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

	var got []string
	for _, f := range tracker.Failures(t.Context(), n) {
		got = append(got, fmt.Sprint(f.Component, " ", f.Shared))
		if f.Why == "" || strings.Contains(f.Why, "\n") {
			t.Errorf("%s: got %q, want one line", f.Component, f.Why)
		}
	}
	want := []string{"kubelet.service false", "pod etcd-main false", "etcd main true", "etcd events false", "pod kube-apiserver false",
		"API server false", "Node true", "pod kube-proxy false", "JoinNotServed false", "GossipOff true"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("components, and whether they are shared (-want +got):\n%s", diff)
	}

	if got := tracker.unitFailures(t.Context(), n.Want)[0].Why; got != "unknown flag: --x" {
		t.Errorf("got %q, want the unit's own error", got)
	}

	n.Want.Etcd = nil
	if got := tracker.apiProblems(t.Context(), n.Want); !got[0].Shared {
		t.Error("an API server without local etcd is not shared")
	}
}

func TestService(t *testing.T) {
	n := minion()
	n.Services = []string{"127.96.0.0/12", "fd00::/108"}
	if _, ok := serviceAddress(n); ok {
		t.Error("a node without kube-proxy checks the Service")
	}

	tracker := newTracker(t)
	addPod(t, tracker, n.Want, "kube-proxy")
	address, _ := serviceAddress(n)
	if address.String() != "127.96.0.1:443" {
		t.Fatalf("got %s, want 127.96.0.1:443", address)
	}
	if got := tracker.serviceFailures(t.Context(), n); got != nil {
		t.Errorf("a simulated node checks the Service: %v", got)
	}

	for refusals, want := range map[int]int{2: 0, 3: 1} {
		left := refusals
		got := connectToService(t.Context(), address, func(context.Context, string, string) (net.Conn, error) {
			left--
			if left >= 0 {
				return nil, errors.New("refused")
			}
			conn, _ := net.Pipe()
			return conn, nil
		})
		if len(got) != want {
			t.Errorf("%d refusals: got %v, want %d failures", refusals, got, want)
		}
	}
}
