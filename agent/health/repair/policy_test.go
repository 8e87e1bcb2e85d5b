package repair

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/newpod"
	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// LoadChecks rebuilds working checks from the subject file that the agent writes.
func TestLeft(t *testing.T) {
	b := node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), true)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/health" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write([]byte(`{"health":"true"}`))
	}))
	defer server.Close()
	want := &plan.Plan{Etcd: []plan.Etcd{{Name: "main", DataDir: "/var/lib/etcd", Base: map[string]any{"listen-metrics-urls": server.URL}}},
		Files: []plan.File{{Path: "/etc/secret", Content: "secret"}}}
	data, err := json.Marshal(subjectOf(want, ""))
	if err != nil || strings.Contains(string(data), `"secret"`) {
		t.Fatalf("%v %s", err, data)
	}
	if err := node.WriteDurably(t.Context(), b.Host, SubjectPath, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(b.Host.Root(), node.StateDir), 0o700); err != nil {
		t.Fatal(err)
	}
	run := func() (all string) {
		checks, err := LoadChecks(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range checks {
			all += c.Name + ":" + Run(t.Context(), c).State + " "
		}
		return all
	}
	if got, want := run(), "disk:ok disk-space:ok certificates:ok etcd:ok settings:ok "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if err := os.Remove(filepath.Join(b.Host.Root(), node.StateDir, "health.probe")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(b.Host.Root(), node.StateDir, "health.probe"), 0o700); err != nil { // makes every write fail
		t.Fatal(err)
	}
	server.Close()
	if got, want := run(), "disk:failed disk-space:ok certificates:ok etcd:failed settings:ok "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// A hung probe fails the check and is not started again until it returns.
func TestHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, free := 0, make(chan struct{})
		q := prober{Check: Check{Probe: func(context.Context) error { asked++; <-free; return nil }}}
		for range 3 {
			if r := result("", q.run(t.Context()), time.Now()); r.State != status.CheckFailed {
				t.Errorf("%+v", r)
			}
		}
		close(free)
		if err := q.run(t.Context()); err != nil || asked != 1 {
			t.Errorf("%v, asked %d times", err, asked)
		}
	})
}

type brokenPods struct{}

func (brokenPods) Results() (newpod.Results, <-chan struct{}) {
	failed := newpod.Result{State: newpod.Failed, Why: "no runtime", Certain: true}
	return newpod.Results{Runtime: failed, Pod: failed}, nil
}

func TestPodsThatDoNotStartReplaceNoMachine(t *testing.T) {
	b := node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), true)
	all := checksOf(probe.Machine{Base: b, Want: &plan.Plan{Units: []plan.Unit{{Name: probe.KubeletUnit}}}, Registers: true, NewPods: brokenPods{}})
	for _, check := range all[len(all)-2:] {
		if got := Run(t.Context(), check); got.State != status.CheckFailed || got.Message != "no runtime" {
			t.Errorf("got %+v, want the pod's failure", got)
		}
		watch(t, config.Health{Mode: config.HealthReplace}, check, func(p *patient) {
			pass(time.Minute)
			p.be(errHung)
			pass(10 * time.Minute)
			if p.warned(reasons.HealthCheckFailed) == "" || p.warned(reasons.ReplacementAsked) != "" || len(p.history()) > 0 {
				t.Errorf("%s: got %v and the restarts %v, want only HealthCheckFailed", check.Name, p.Recorder.Snapshot().Warnings, p.history())
			}
		})
	}
}
