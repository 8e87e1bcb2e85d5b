package kubelet

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/plan"
)

// stuck returns a machine whose kubelet keeps pod a although the manifest has changed to b.
func stuck(t *testing.T, state cri.ContainerState) *machine {
	m := newMachine(t)
	m.write(podPath, podWith("a"))
	m.start("a", state, 0)
	m.watch(2 * time.Minute)
	m.write(podPath, podWith("b"))
	return m
}

// expectAfter checks what the agent has done after watching for d more.
func (m *machine) expectAfter(d time.Duration, want string) {
	m.t.Helper()
	m.watch(d)
	if got := strings.Join(m.actions, ", "); got != want {
		m.t.Errorf("the agent did %q, want %q", got, want)
	}
}

const replaced = "restart kubelet.service, stop a0"

func TestStalePodIsReplaced(t *testing.T) {
	for state, limit := range map[cri.ContainerState]time.Duration{exited: 10 * time.Second, running: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			m := stuck(t, state)
			m.onRestart = func() { m.start("b", running, 0) }
			m.expectAfter(limit, "")
			m.expectAfter(time.Second, replaced)
			m.expectAfter(time.Minute, replaced)
			m.expect("", 0)
		})
	}
}

// The kubelet sees no difference between the first and the third manifest, so it starts a new sandbox only when the old one has stopped.
func TestManifestThatChangedBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := stuck(t, running)
		m.watch(5 * time.Second)
		m.write(podPath, podWith("a"))
		m.expectAfter(61*time.Second, replaced)

		m.start("a", running, 1)
		m.expectAfter(2*time.Minute, replaced)
		m.expect("", 0)
	})
}

// A kubelet that was restarted for another reason starts the new pod beside the old one, which holds the ports.
func TestStalePodBesideItsSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := stuck(t, running)
		m.start("b", running, 0)
		m.expect("earlier manifest or kubelet still runs", 0)
		m.expectAfter(4*time.Second, "")
		m.expectAfter(2*time.Second, "stop a0")
		m.expect("", 0)
	})
}

// Another version of the kubelet gives the same manifest another UID, and starts it beside the pod that runs.
func TestPodOfAnEarlierKubelet(t *testing.T) {
	for name, c := range map[string]struct {
		uid   string
		state cri.PodSandboxState
		want  string
	}{
		"the successor runs":            {"b", cri.PodSandboxState_SANDBOX_READY, "stop a0"},
		"the earlier kubelet came back": {"b", cri.PodSandboxState_SANDBOX_NOTREADY, ""},
		"the UID has stayed":            {"a", cri.PodSandboxState_SANDBOX_READY, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t)
				m.write(podPath, podWith("a"))
				m.start("a", running, 0)
				m.watch(time.Minute)

				m.start(c.uid, running, 0)
				m.sandboxes[1].State = c.state
				m.expectAfter(orphanLimit+time.Second, c.want)
				m.expectAfter(2*time.Minute, c.want)
				m.expect("", 0)
			})
		})
	}
}

func TestPausesGrow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := stuck(t, exited)
		const again = ", restart kubelet.service"
		m.expectAfter(40*time.Second, replaced)
		m.expectAfter(time.Minute, replaced+again)
		m.expectAfter(2*time.Minute, replaced+again+again)
	})
}

func TestStoppedKubeletStaysStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := stuck(t, exited)
		m.kubelet = "inactive"
		m.expectAfter(2*time.Minute, "")
	})
}

// The kubelet waits for the local API server, which waits for etcd. A restart would only make the kubelet begin its wait again.
func TestEtcdIsFreedFromTheAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t)
		named := func(name, image string) string { return strings.Replace(podWith(image), "web", name, 1) }
		m.want.Files = append(m.want.Files, plan.File{Path: ManifestDir + "/api.yaml"})
		m.write(podPath, named(etcdPod, "a"))
		m.write(ManifestDir+"/api.yaml", named(apiPod, "a"))
		m.start("etcd", exited, 0)
		m.start("api", running, 0)
		m.sandboxes[0].Metadata.Name, m.sandboxes[1].Metadata.Name = etcdPod+"-i-1", apiPod+"-i-1"
		m.watch(time.Minute)

		m.write(podPath, named(etcdPod, "b"))
		m.sandboxes = m.sandboxes[1:] // the kubelet has removed the old pod
		m.expectAfter(12*time.Second, "stop api1")
		m.expectAfter(firstPause, "stop api1, restart kubelet.service")
	})
}
