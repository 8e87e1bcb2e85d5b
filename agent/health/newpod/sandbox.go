package newpod

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/kubelet"
	"rekindle/internal/sleep"
)

// How the probe's pods appear in the runtime and in the API server.
const (
	namePrefix    = "rekindle-probe-"
	namespace     = "kube-system"
	containerName = "probe"
	label         = "rekindle/probe"
	nobody        = 65535 // the user of the sandbox image
)

const (
	// exitPoll is how often the runtime is asked whether the container has exited.
	exitPoll = 50 * time.Millisecond
	// stopLag is how long the runtime gets to report that a sandbox was stopped.
	stopLag = 300 * time.Millisecond
)

// logDir has the containers' logs. Every container needs a log path: when the kubelet removes a container, it deletes all files whose names
// begin with that path (pkg/kubelet/logs, Clean). With an empty path it deletes the files in /, such as the link /bin.
const logDir = "/run/rekindle"

// pod is one of the probe's pods.
type pod struct {
	runtime   *kubelet.Runtime
	on        network
	name, uid string
	image     string

	config  *cri.PodSandboxConfig
	id      string   // of the sandbox, once it runs
	stopped []string // its sandbox and earlier ones, once it has ended
}

func newPod(runtime *kubelet.Runtime, on network, image string) *pod {
	uid := strings.ToLower(rand.Text())
	return &pod{runtime: runtime, on: on, name: namePrefix + uid[:10], uid: uid, image: image}
}

// labels returns the pod's labels. They include the kubelet's own labels, so the kubelet lets a running container finish before it stops
// the sandbox.
func (p *pod) labels() map[string]string {
	return map[string]string{label: string(p.on), "io.kubernetes.pod.name": p.name, "io.kubernetes.pod.namespace": namespace,
		"io.kubernetes.pod.uid": p.uid}
}

func (p *pod) logName() string { return "probe-" + string(p.on) + ".log" }

func (p *pod) namespaces() *cri.NamespaceOption {
	if p.on == hostNetwork {
		return &cri.NamespaceOption{Network: cri.NamespaceMode_NODE, Pid: cri.NamespaceMode_CONTAINER}
	}
	return &cri.NamespaceOption{Pid: cri.NamespaceMode_CONTAINER}
}

// runSandbox starts the sandbox with the default runtime. Its cgroup is outside the kubelet's, so it takes no memory from other pods.
func (p *pod) runSandbox(ctx context.Context) error {
	parent := "/system.slice"
	settings, err := p.runtime.RuntimeConfig(ctx, &cri.RuntimeConfigRequest{})
	if err == nil && settings.GetLinux().GetCgroupDriver() == cri.CgroupDriver_CGROUPFS {
		parent = "/"
	}

	p.config = &cri.PodSandboxConfig{
		Metadata:     &cri.PodSandboxMetadata{Name: p.name, Namespace: namespace, Uid: p.uid},
		Labels:       p.labels(),
		LogDirectory: logDir,
		// Without this, containerd copies /etc/resolv.conf, which a node need not have. The pod resolves no names.
		DnsConfig: &cri.DNSConfig{Servers: []string{"127.0.0.1"}},
		Linux: &cri.LinuxPodSandboxConfig{CgroupParent: parent, SecurityContext: &cri.LinuxSandboxSecurityContext{
			NamespaceOptions: p.namespaces(),
			Seccomp:          &cri.SecurityProfile{ProfileType: cri.SecurityProfile_RuntimeDefault},
		}},
	}
	if p.on == podNetwork {
		p.config.Hostname = p.name
	}

	answer, err := p.runtime.RunPodSandbox(ctx, &cri.RunPodSandboxRequest{Config: p.config})
	p.id = answer.GetPodSandboxId()
	return err
}

// runContainer starts a container of the sandbox image, without privileges. Without a command it runs the image's own.
func (p *pod) runContainer(ctx context.Context, command []string, mounts ...*cri.Mount) (id string, err error) {
	config := &cri.ContainerConfig{
		Metadata: &cri.ContainerMetadata{Name: containerName},
		Image:    &cri.ImageSpec{Image: p.image},
		Command:  command,
		Mounts:   mounts,
		LogPath:  p.logName(),
		Labels:   p.labels(),
		// The kubelet logs an error for each of these that a container lacks (pkg/kubelet/kuberuntime/labels.go).
		Annotations: map[string]string{"io.kubernetes.container.hash": "0", "io.kubernetes.container.restartCount": "0",
			"io.kubernetes.pod.terminationGracePeriod": "2"},
		Linux: &cri.LinuxContainerConfig{SecurityContext: &cri.LinuxContainerSecurityContext{
			NamespaceOptions: p.namespaces(),
			RunAsUser:        &cri.Int64Value{Value: nobody},
			Capabilities:     &cri.Capability{DropCapabilities: []string{"ALL"}},
			NoNewPrivs:       true,
			ReadonlyRootfs:   true,
			Seccomp:          &cri.SecurityProfile{ProfileType: cri.SecurityProfile_RuntimeDefault},
		}},
	}
	config.Labels["io.kubernetes.container.name"] = containerName

	created, err := p.runtime.CreateContainer(ctx, &cri.CreateContainerRequest{PodSandboxId: p.id, Config: config, SandboxConfig: p.config})
	if err != nil {
		return "", err
	}
	_, err = p.runtime.StartContainer(ctx, &cri.StartContainerRequest{ContainerId: created.ContainerId})
	return created.ContainerId, err
}

// reach connects to a Service from inside the pod. The agent's unit may not enter a network namespace, and a closed network has no
// image with a client. So the agent's own program is mounted into a container.
func (p *pod) reach(ctx context.Context, service netip.AddrPort) error {
	program, err := os.Executable()
	if err == nil {
		_, err = os.Stat(program) // containerd would create a directory in place of a missing file
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errImpossible, err)
	}

	mount := &cri.Mount{HostPath: program, ContainerPath: "/rekindle", Readonly: true}
	id, err := p.runContainer(ctx, []string{mount.ContainerPath, Verb, service.String()}, mount)
	for err == nil {
		var answer *cri.ContainerStatusResponse
		answer, err = p.runtime.ContainerStatus(ctx, &cri.ContainerStatusRequest{ContainerId: id})
		if answer.GetStatus().GetState() == cri.ContainerState_CONTAINER_EXITED {
			return exitError(answer.Status.ExitCode, service)
		}
		err = errors.Join(err, sleep.For(ctx, exitPoll))
	}
	return fmt.Errorf("%w: %w", errImpossible, err)
}

// wasStopped reports whether the sandbox has ended. Every two seconds the kubelet stops the sandboxes that it does not know.
func (p *pod) wasStopped(ctx context.Context) bool {
	if sleep.For(ctx, stopLag) != nil {
		return false
	}
	answer, err := p.runtime.PodSandboxStatus(ctx, &cri.PodSandboxStatusRequest{PodSandboxId: p.id})
	return status.Code(err) == codes.NotFound || answer.GetStatus().GetState() == cri.PodSandboxState_SANDBOX_NOTREADY
}
