package kubelet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/apply"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

const podPath = ManifestDir + "/web.yaml"

// machine is a node with one static pod. It fakes the container runtime and systemd.
type machine struct {
	cri.RuntimeServiceClient
	apply.Units

	t          *testing.T
	root       string
	pods       *StaticPods
	want       *plan.Plan
	sandboxes  []*cri.PodSandbox
	containers []*cri.Container
	silent     bool     // the runtime does not answer
	kubelet    string   // its unit's state
	actions    []string // what the agent did
	onRestart  func()
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: t.TempDir(), kubelet: "active", onRestart: func() {}}
	m.want = &plan.Plan{Node: "I-1", Units: []plan.Unit{{Name: kubeletUnit}}, Files: []plan.File{{Path: podPath}}}
	m.restartAgent()
	return m
}

func (m *machine) restartAgent() {
	m.pods = &StaticPods{Base: node.New(m.root, "v1", m, slog.New(slog.DiscardHandler), false)}
	m.pods.fakeRuntime = &Runtime{RuntimeServiceClient: m, logDir: "/var/log/pods", Close: func() {}}
}

// write writes a file, with the time of the test's clock.
func (m *machine) write(path, text string) {
	m.t.Helper()
	path = filepath.Join(m.root, path)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, time.Now(), time.Now()))
	if err != nil {
		m.t.Fatal(err)
	}
}

func podWith(image string) string {
	return "kind: Pod\nmetadata: {name: web}\nspec:\n  containers:\n  - name: c\n    image: " + image + "\n"
}

// start adds a sandbox with one container, as a kubelet does that has just read the manifest.
func (m *machine) start(uid string, state cri.ContainerState, attempt uint32) {
	id := fmt.Sprint(uid, len(m.sandboxes))
	m.sandboxes = append(m.sandboxes, &cri.PodSandbox{Id: id, CreatedAt: time.Now().UnixNano(),
		Metadata:    &cri.PodSandboxMetadata{Name: "web-i-1", Namespace: "default", Uid: uid},
		Annotations: map[string]string{SeenAnnotation: time.Now().Format(time.RFC3339Nano)}})
	m.containers = append(m.containers, &cri.Container{Id: id, PodSandboxId: id, State: state, CreatedAt: time.Now().UnixNano(),
		Metadata: &cri.ContainerMetadata{Name: "c", Attempt: attempt}})
}

func (m *machine) check() []Pod {
	return m.pods.Check(m.t.Context(), m.want, netip.MustParseAddr("127.0.0.9"))
}

// watch calls ReplaceStale once a second.
func (m *machine) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		m.pods.ReplaceStale(m.t.Context(), m.want.Node, m.check())
	}
}

func (m *machine) ListPodSandbox(context.Context, *cri.ListPodSandboxRequest, ...grpc.CallOption) (*cri.ListPodSandboxResponse, error) {
	if m.silent {
		return nil, errors.New("connection refused")
	}
	return &cri.ListPodSandboxResponse{Items: slices.Clone(m.sandboxes)}, nil
}

func (m *machine) ListContainers(_ context.Context, r *cri.ListContainersRequest, _ ...grpc.CallOption) (*cri.ListContainersResponse, error) {
	other := func(c *cri.Container) bool { return c.PodSandboxId != r.Filter.PodSandboxId }
	return &cri.ListContainersResponse{Containers: slices.DeleteFunc(slices.Clone(m.containers), other)}, nil
}

func (m *machine) ContainerStatus(context.Context, *cri.ContainerStatusRequest, ...grpc.CallOption) (*cri.ContainerStatusResponse, error) {
	return &cri.ContainerStatusResponse{Status: &cri.ContainerStatus{ExitCode: 3}}, nil
}

func (m *machine) StopPodSandbox(_ context.Context, r *cri.StopPodSandboxRequest, _ ...grpc.CallOption) (*cri.StopPodSandboxResponse, error) {
	m.actions = append(m.actions, "stop "+r.PodSandboxId)
	for _, s := range m.sandboxes {
		if s.Id == r.PodSandboxId {
			s.State = cri.PodSandboxState_SANDBOX_NOTREADY
		}
	}
	return &cri.StopPodSandboxResponse{}, nil
}

func (m *machine) State(context.Context, string) (apply.UnitState, error) {
	return apply.UnitState{Active: m.kubelet}, nil
}

func (m *machine) Do(_ context.Context, verb, name string) error {
	m.actions = append(m.actions, verb+" "+name)
	m.onRestart()
	return nil
}
