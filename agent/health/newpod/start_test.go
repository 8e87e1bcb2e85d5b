package newpod

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/facts"
	"rekindle/agent/kube"
	"rekindle/agent/kube/kubetest"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
)

// stopTakes is how long the kubelet's call to stop a container may still run after its sandbox was stopped.
const stopTakes = 50 * time.Millisecond

// fakeRuntime is a container runtime. It takes one call at a time.
type fakeRuntime struct {
	cri.UnimplementedRuntimeServiceServer
	sandboxes []*cri.PodSandbox
	plugin    func(pod string) error
	races     int  // so many more sandboxes are stopped by the kubelet
	stuck     bool // no sandbox can be removed
	exit      int32

	stops   map[string]time.Time // by sandbox
	crashed bool                 // as containerd does if a sandbox is removed under that call
}

func (f *fakeRuntime) RunPodSandbox(_ context.Context, r *cri.RunPodSandboxRequest) (*cri.RunPodSandboxResponse, error) {
	s := &cri.PodSandbox{Id: r.Config.Metadata.Name, Labels: r.Config.Labels, CreatedAt: time.Now().UnixNano()}
	f.sandboxes = append(f.sandboxes, s)
	return &cri.RunPodSandboxResponse{PodSandboxId: s.Id}, f.plugin(s.Id)
}

func (f *fakeRuntime) ListPodSandbox(_ context.Context, _ *cri.ListPodSandboxRequest) (*cri.ListPodSandboxResponse, error) {
	return proto.CloneOf(&cri.ListPodSandboxResponse{Items: f.sandboxes}), nil
}

func (f *fakeRuntime) PodSandboxStatus(_ context.Context, _ *cri.PodSandboxStatusRequest) (*cri.PodSandboxStatusResponse, error) {
	return &cri.PodSandboxStatusResponse{Status: &cri.PodSandboxStatus{State: cri.PodSandboxState_SANDBOX_NOTREADY}}, nil
}

func (f *fakeRuntime) StopPodSandbox(_ context.Context, r *cri.StopPodSandboxRequest) (*cri.StopPodSandboxResponse, error) {
	if f.stuck {
		return nil, errNoPlugin
	}
	for _, s := range f.sandboxes {
		if s.Id == r.PodSandboxId && s.State == cri.PodSandboxState_SANDBOX_READY {
			s.State, f.stops[s.Id] = cri.PodSandboxState_SANDBOX_NOTREADY, time.Now()
		}
	}
	return nil, nil
}

func (f *fakeRuntime) RemovePodSandbox(_ context.Context, r *cri.RemovePodSandboxRequest) (*cri.RemovePodSandboxResponse, error) {
	f.crashed = f.crashed || time.Since(f.stops[r.PodSandboxId]) < stopTakes
	f.sandboxes = slices.DeleteFunc(f.sandboxes, func(s *cri.PodSandbox) bool { return s.Id == r.PodSandboxId })
	return nil, nil
}

func (f *fakeRuntime) CreateContainer(_ context.Context, r *cri.CreateContainerRequest) (*cri.CreateContainerResponse, error) {
	if !path.IsAbs(r.SandboxConfig.LogDirectory) || r.Config.LogPath == "" {
		return nil, errors.New("without a log path, the kubelet would delete /bin with the container")
	}
	f.races--
	if f.races >= 0 {
		return nil, errors.New("sandbox is not running")
	}
	return nil, nil
}

func (f *fakeRuntime) StartContainer(_ context.Context, _ *cri.StartContainerRequest) (*cri.StartContainerResponse, error) {
	return nil, nil
}

func (f *fakeRuntime) ContainerStatus(_ context.Context, _ *cri.ContainerStatusRequest) (*cri.ContainerStatusResponse, error) {
	return &cri.ContainerStatusResponse{Status: &cri.ContainerStatus{State: cri.ContainerState_CONTAINER_EXITED, ExitCode: f.exit}}, nil
}

// startOn starts a pod on the pod network of a node with this runtime. config is more of the kubelet's configuration.
func startOn(t *testing.T, f *fakeRuntime, target Target, config string) attempt {
	b := newBase(t)
	b.OwnNode.Set(&corev1.Node{}, nil)
	config += "\ncontainerRuntimeEndpoint: unix:///cri"
	if err := node.WriteDurably(t.Context(), b.Host, "/var/lib/kubelet/config.yaml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(b.Host.Root()) // a socket's name is short
	listener, err := net.Listen("unix", "cri")
	if err != nil {
		t.Fatal(err)
	}

	var turn sync.Mutex
	inTurn := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		turn.Lock()
		defer turn.Unlock()
		return handle(ctx, request)
	}
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.UnaryInterceptor(inTurn))
	cri.RegisterRuntimeServiceServer(server, f)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })

	m := machine{Host: b.Host, OwnNode: b.OwnNode, Logger: b.Logger, removals: new(sync.WaitGroup), removalLag: 2 * stopTakes}
	f.stops = map[string]time.Time{}
	got := m.start(t.Context(), change{Target: target}, podNetwork, func() {})
	m.removals.Wait()
	server.Stop()
	serving.Wait()
	if f.crashed {
		t.Error("a sandbox was removed while the kubelet may still stop its container, want it to stay for a while")
	}
	return got
}

func TestPodOutlastsTheKubeletAndLeavesNothing(t *testing.T) {
	labels := map[string]string{label: string(podNetwork)}
	f := &fakeRuntime{races: 1, exit: exitRefused, plugin: func(string) error { return nil }, sandboxes: []*cri.PodSandbox{
		{Id: "a killed agent's", Labels: labels, CreatedAt: time.Now().UnixNano()},
		{Id: "from before a reboot", Labels: labels, State: cri.PodSandboxState_SANDBOX_NOTREADY},
		{Id: "a user's", Labels: labels, Annotations: map[string]string{kubelet.SeenAnnotation: "now"}},
	}}
	if got := startOn(t, f, target(), ""); got.err != nil || !strings.Contains(fmt.Sprint(got.service), "connection refused") {
		t.Errorf("got %v and %v, want the second pod's answer", got.err, got.service)
	}
	if len(f.sandboxes) != 1 || f.sandboxes[0].Id != "a user's" {
		t.Errorf("got %v, want only the user's pod", f.sandboxes)
	}
}

func TestForeignPluginFindsThePod(t *testing.T) {
	server, client := kubetest.New(t)
	foreign := target()
	foreign.Want.Network.Mode, foreign.Client = facts.ModeNone, func() (*kube.Client, error) { return client, nil }
	var object string
	f := &fakeRuntime{plugin: func(pod string) error {
		object = "/api/v1/namespaces/kube-system/pods/" + pod
		if !server.Has(object) {
			return errNotFound
		}
		return nil
	}}
	if got := startOn(t, f, foreign, ""); got.err != nil || got.service != nil || server.Has(object) {
		t.Errorf("got %v and %v after %v, want a pass and no object", got.err, got.service, server.Requests())
	}
}

var errNotAssigned = errors.New("add cmd: failed to assign an IP address to container")

// The kubelet deletes the objects of the first pods. Without its object, a pod gets no address or no answer.
func TestAPodWithoutItsObjectShowsNothing(t *testing.T) {
	for _, refusal := range []error{nil, errNotAssigned} {
		for _, deleted := range []int{1, maxRaces} {
			_, client := kubetest.New(t)
			foreign := target()
			foreign.Want.Network.Mode, foreign.Client = facts.ModeNone, func() (*kube.Client, error) { return client, nil }
			f, pods := new(fakeRuntime), 0
			f.plugin = func(pod string) error {
				pods, f.exit = pods+1, 0
				if pods > deleted {
					return nil
				}
				f.exit = exitSilent
				return errors.Join(refusal, client.Delete(t.Context(), kube.Pods, namespace, pod, metav1.DeleteOptions{}))
			}

			got := startOn(t, f, foreign, "")
			if deleted == 1 && (got.err != nil || got.service != nil) {
				t.Errorf("got %v and %v, want the second pod's pass", got.err, got.service)
			}
			if got.service != nil && !errors.Is(got.service, errImpossible) {
				t.Errorf("got %v, want no failure of the Service", got.service)
			}
		}
	}
}

func TestPodsThatCannotBeRemovedDoNotPileUp(t *testing.T) {
	f := &fakeRuntime{stuck: true, plugin: func(string) error { return errNoPlugin }}
	for range 2 * maxLeft {
		if got := startOn(t, f, target(), ""); got.err == nil || explain(got.err) != errNoPlugin.Error() {
			t.Errorf("got %v, want the plugin's error", got.err)
		}
	}
	if len(f.sandboxes) != maxLeft {
		t.Errorf("got %d sandboxes, want %d", len(f.sandboxes), maxLeft)
	}
}

func TestMissingResolvConfFails(t *testing.T) {
	if got := startOn(t, &fakeRuntime{}, target(), "resolvConf: /etc/missing"); !strings.Contains(fmt.Sprint(got.err), "/etc/missing") {
		t.Errorf("got %v, want an error that names the file", got.err)
	}
}
