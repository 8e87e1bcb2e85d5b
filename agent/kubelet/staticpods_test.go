package kubelet

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/plan"
)

const (
	running = cri.ContainerState_CONTAINER_RUNNING
	exited  = cri.ContainerState_CONTAINER_EXITED
)

// expect checks that the pod's error contains why, or that the pod works if why is empty.
func (m *machine) expect(why string, starts int) {
	m.t.Helper()
	pods := m.check()
	if len(pods) != 1 {
		m.t.Fatalf("got %d pods, want 1", len(pods))
	}
	got := pods[0]
	if !strings.Contains(got.Why, why) || (got.Why == "") != (why == "") || got.Starts != starts {
		m.t.Errorf("got %q and %d starts, want %q and %d", got.Why, got.Starts, why, starts)
	}
}

func TestCheck(t *testing.T) {
	for name, test := range map[string]func(m *machine){
		"no sandbox": func(m *machine) { m.expect("has not started it", 0) },
		"no runtime": func(m *machine) {
			m.silent = true
			m.expect("runtime does not answer", 0)
		},
		"no container": func(m *machine) {
			m.start("a", running, 0)
			m.containers = nil
			m.expect("can pull a", 0)
		},
		"a failing init container": func(m *machine) {
			m.write(podPath, "kind: Pod\nmetadata: {name: web}\nspec: {initContainers: [{name: c}], containers: [{name: main}]}")
			m.start("a", exited, 1)
			m.expect("container c has exited with code 3", 2)
		},
		"a crash shows the current pod's log": func(m *machine) {
			m.write("/var/log/pods/default_web-i-1_a/c/2.log", "panic: of an earlier pod")
			m.write("/var/log/pods/default_web-i-1_b/c/2.log", "2026-12-22T04:10:23.1Z stderr F Error: unknown flag: --x")
			m.start("b", exited, 2)
			m.expect("Error: unknown flag: --x", 3)
		},
		"a restarted container must stay up": func(m *machine) {
			m.start("a", running, 1)
			time.Sleep(9 * time.Second)
			m.expect("was restarted", 0)
			time.Sleep(time.Second)
			m.expect("", 0)
		},
		"a pod that may end": func(m *machine) {
			m.write(podPath, podWith("a")+"  restartPolicy: Never\n")
			m.start("a", exited, 0)
			m.sandboxes[0].State = cri.PodSandboxState_SANDBOX_NOTREADY
			m.expect("", 0)
		},
		"other files are skipped": func(m *machine) {
			m.write(ManifestDir+"/.hidden", podWith("a"))
			m.write(ManifestDir+"/notes", "kind: Note")
			m.want.Files = append(m.want.Files, plan.File{Path: ManifestDir + "/.hidden"}, plan.File{Path: ManifestDir + "/notes"})
			m.start("a", running, 0)
			m.expect("", 0)
		},
		"only a changed pod is stale, also for the next agent": func(m *machine) {
			m.start("a", running, 0)
			time.Sleep(time.Minute)
			m.write(podPath, podWith("a"))
			m.expect("", 0)
			m.write(podPath, "# a comment\n"+podWith("'a'"))
			m.expect("", 0)

			m.restartAgent()
			m.write(podPath, podWith("b"))
			m.expect("changed manifest", 0)
			m.sandboxes[0].CreatedAt = time.Now().UnixNano() // the kubelet has made a new sandbox for the old pod
			m.expect("changed manifest", 0)
		},
		"a time in the future is ignored": func(m *machine) {
			m.start("a", running, 0)
			m.expect("", 0)
			m.write(podPath, podWith("b"))
			later := time.Now().Add(time.Hour)
			if err := os.Chtimes(filepath.Join(m.root, podPath), later, later); err != nil {
				m.t.Fatal(err)
			}
			m.expect("", 0)
			time.Sleep(2 * time.Hour)
			m.expect("", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.write(podPath, podWith("a"))
				test(m)
			})
		})
	}
}

// A simulated node probes its own address in place of 127.0.0.1.
func TestLivenessProbe(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.9:0")
	if err != nil {
		t.Fatal(err)
	}
	var broken atomic.Bool
	server := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go server.Serve(l) //nolint:errcheck // ends with Close
	defer server.Close()

	m := newMachine(t)
	m.write(podPath, podWith("a")+fmt.Sprintf("    ports: [{name: health, containerPort: %d}]\n", netip.MustParseAddrPort(l.Addr().String()).Port())+
		"    livenessProbe: {httpGet: {host: 127.0.0.1, port: health, path: livez}}\n")
	m.start("a", running, 1)
	m.expect("", 0)

	broken.Store(true)
	m.expect("503", 0)
	m.write("/var/log/pods/default_web-i-1_a/c/1.log", "Error: no route")
	m.expect("Error: no route", 0)
}

func TestSimulatedNodeProbesOnlyLoopback(t *testing.T) {
	c := corev1.Container{LivenessProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Host: "192.0.2.1"}}}}
	for own, want := range map[string]bool{"127.0.0.9": false, "192.0.2.1": true} {
		if _, got := livenessProbe(c, netip.MustParseAddr(own)); got != want {
			t.Errorf("node %s: probes %t, want %t", own, got, want)
		}
	}
}
