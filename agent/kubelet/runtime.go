package kubelet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/host"
)

const (
	// SeenAnnotation is the time when the kubelet first read the pod (pkg/kubelet/config/config.go, recordFirstSeenTime).
	SeenAnnotation = "kubernetes.io/config.seen"
	// fileTimeSlack allows for file times, which come from a clock that ticks as rarely as every 10 ms. With more slack, a sandbox from
	// just before a change counts as current. With less, a current sandbox may be replaced once.
	fileTimeSlack = 20 * time.Millisecond
	// maxAnswerBytes is the kubelet's own limit for the runtime's answers.
	maxAnswerBytes = 16 << 20
)

// settings are the parts of the kubelet's configuration that say where its pods are.
type settings struct {
	Endpoint string `json:"containerRuntimeEndpoint"`
	LogDir   string `json:"podLogsDir"`
}

// Runtime is a connection to the container runtime.
type Runtime struct {
	cri.RuntimeServiceClient
	Images cri.ImageServiceClient
	Close  func()

	logDir string
	socket string // the real path
}

// connect opens the kubelet's container runtime. The caller closes it.
func (s *StaticPods) connect() (*Runtime, error) {
	if s.fakeRuntime != nil {
		return s.fakeRuntime, nil
	}
	return OpenRuntime(s.Host)
}

// OpenRuntime opens the container runtime that the kubelet's configuration names. The first call connects. The caller closes it.
func OpenRuntime(h *host.Host) (*Runtime, error) {
	at := settings{Endpoint: "unix:///run/containerd/containerd.sock", LogDir: "/var/log/pods"}
	if err := ReadConfig(h, &at); err != nil {
		return nil, fmt.Errorf("the kubelet's configuration: %w", err)
	}

	socket := strings.TrimPrefix(at.Endpoint, "unix://")
	real, _ := h.Path(socket) // dialSocket reports the error
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return dialSocket(ctx, h, socket) }
	conn, err := grpc.NewClient("passthrough:///localhost", grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxAnswerBytes)))
	if err != nil {
		return nil, err
	}
	return &Runtime{RuntimeServiceClient: cri.NewRuntimeServiceClient(conn), Images: cri.NewImageServiceClient(conn),
		Close: func() { conn.Close() }, logDir: at.LogDir, socket: real}, nil
}

// Started returns when the runtime created its socket, or the zero time.
func (r *Runtime) Started() time.Time {
	info, err := os.Stat(r.socket)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// HasStartedPod reports whether a pod runs that the kubelet has started with the default runtime since a time. With podNetwork, pods
// on the host's network do not count.
func (r *Runtime) HasStartedPod(ctx context.Context, since time.Time, podNetwork bool) bool {
	all, _ := r.sandboxes(ctx)
	recent := slices.DeleteFunc(all, func(s *cri.PodSandbox) bool {
		return s.CreatedAt < since.UnixNano() || s.RuntimeHandler != "" || s.Annotations[SeenAnnotation] == ""
	})
	if podNetwork {
		recent = slices.DeleteFunc(recent, func(s *cri.PodSandbox) bool {
			answer, err := r.PodSandboxStatus(ctx, &cri.PodSandboxStatusRequest{PodSandboxId: s.Id})
			return err != nil || answer.GetStatus().GetLinux().GetNamespaces().GetOptions().GetNetwork() == cri.NamespaceMode_NODE
		})
	}

	runs, _ := r.anyRunning(ctx, recent)
	return runs
}

// dialSocket connects to a unix socket on the node. It names the directory by file descriptor, because a path below a simulated node's
// root can exceed the 107 bytes that a socket's name may have.
func dialSocket(ctx context.Context, h *host.Host, socket string) (net.Conn, error) {
	real, err := h.Path(socket)
	if err != nil {
		return nil, err
	}
	dir, err := os.Open(filepath.Dir(real))
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	conn, err := new(net.Dialer).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(real)))
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return nil, fmt.Errorf("%s: %w", socket, failed.Err) // without the descriptor's number
	}
	return conn, err
}

// sandboxes returns all sandboxes, newest first.
func (r *Runtime) sandboxes(ctx context.Context) ([]*cri.PodSandbox, error) {
	answer, err := r.ListPodSandbox(ctx, &cri.ListPodSandboxRequest{})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(answer.Items, func(a, b *cri.PodSandbox) int { return cmp.Compare(b.CreatedAt, a.CreatedAt) })
	return answer.Items, nil
}

// containers returns a sandbox's containers, latest attempt first.
func (r *Runtime) containers(ctx context.Context, sandbox *cri.PodSandbox) ([]*cri.Container, error) {
	answer, err := r.ListContainers(ctx, &cri.ListContainersRequest{Filter: &cri.ContainerFilter{PodSandboxId: sandbox.Id}})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(answer.Containers, func(a, b *cri.Container) int {
		return cmp.Compare(b.GetMetadata().GetAttempt(), a.GetMetadata().GetAttempt())
	})
	return answer.Containers, nil
}

// anyRunning reports whether a container runs in one of the sandboxes.
func (r *Runtime) anyRunning(ctx context.Context, sandboxes []*cri.PodSandbox) (bool, error) {
	for _, sandbox := range sandboxes {
		if !isReady(sandbox) {
			continue
		}
		containers, err := r.containers(ctx, sandbox)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(containers, isRunning) {
			return true, nil
		}
	}
	return false, nil
}

// sandboxesOf returns a static pod's sandboxes: those of the manifest that is on disk, and those of earlier manifests or kubelets.
// all is sorted newest first.
//
// A static pod's UID is a hash of the kubelet's Go type (pkg/kubelet/config/common.go, applyDefaults), so it can differ between
// versions. The newest ready sandbox has the UID that counts.
func sandboxesOf(m manifest, node string, all []*cri.PodSandbox) (current, stale []*cri.PodSandbox) {
	name, namespace := m.pod.Name+"-"+strings.ToLower(node), cmp.Or(m.pod.Namespace, "default") // pkg/kubelet/config/common.go
	var uid string
	for _, sandbox := range all {
		if sandbox.GetMetadata().GetName() != name || sandbox.GetMetadata().GetNamespace() != namespace {
			continue
		}

		seen, err := time.Parse(time.RFC3339Nano, sandbox.Annotations[SeenAnnotation])
		if err != nil {
			seen = time.Unix(0, sandbox.CreatedAt)
		}
		superseded := uid != "" && uid != sandbox.GetMetadata().GetUid()
		if superseded || seen.Add(fileTimeSlack).Before(m.since) {
			stale = append(stale, sandbox)
			continue
		}

		current = append(current, sandbox)
		if isReady(sandbox) {
			uid = sandbox.GetMetadata().GetUid()
		}
	}
	return current, stale
}

func isReady(s *cri.PodSandbox) bool { return s.State == cri.PodSandboxState_SANDBOX_READY }

func isRunning(c *cri.Container) bool { return c.State == cri.ContainerState_CONTAINER_RUNNING }

func hasExited(c *cri.Container) bool { return c.State == cri.ContainerState_CONTAINER_EXITED }
