package kubelet

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/host"
)

// steadyTime is how long a restarted container without a probe must run before it counts as working. With less, a container that
// crashes late looks healthy between its crashes. With more, the node is ready later after a reboot.
const steadyTime = 10 * time.Second

// podCheck is one check of one pod. It records its result in Pod.
type podCheck struct {
	*Pod
	runtime *Runtime
	host    *host.Host
	own     netip.Addr
}

// checkContainers records why the first container that does not work fails.
func (c *podCheck) checkContainers(ctx context.Context, sandbox *cri.PodSandbox) error {
	all, err := c.runtime.containers(ctx, sandbox)
	if err != nil {
		return err
	}

	for _, spec := range c.manifest.pod.Spec.Containers {
		attempts := attemptsOf(spec.Name, all)
		switch {
		case len(attempts) == 0:
			return c.explainAbsence(ctx, sandbox, spec, all)
		case hasExited(attempts[0]):
			status, err := c.status(ctx, attempts[0])
			c.explainExit(sandbox, attempts[0], status)
			return err
		}

		problem := c.problemOf(ctx, spec, attempts[0])
		if problem == "" {
			continue
		}
		c.Why = cmp.Or(c.loggedCause(sandbox, attempts), problem+"; read "+c.logDir(sandbox, attempts[0]))
		return nil
	}
	return nil
}

// problemOf returns what is wrong with a container that has not exited, or "".
func (c *podCheck) problemOf(ctx context.Context, spec corev1.Container, container *cri.Container) string {
	if !isRunning(container) {
		return fmt.Sprintf("container %s has not started", spec.Name)
	}

	if probe, ok := livenessProbe(spec, c.own); ok {
		if err := probe.run(ctx); err != nil {
			return fmt.Sprintf("container %s fails its liveness probe: %v", spec.Name, err)
		}
		return ""
	}

	restarted := container.GetMetadata().GetAttempt() > 0
	if restarted && time.Since(time.Unix(0, container.CreatedAt)).Abs() < steadyTime {
		return fmt.Sprintf("container %s was restarted less than %s ago", spec.Name, steadyTime)
	}
	return ""
}

// loggedCause returns why the previous attempt ended or, failing that, the first error that the latest one has logged.
func (c *podCheck) loggedCause(sandbox *cri.PodSandbox, attempts []*cri.Container) string {
	previous := ""
	if len(attempts) > 1 {
		previous = host.Cause(c.log(sandbox, attempts[1]))
	}
	return cmp.Or(previous, host.LoggedError(c.log(sandbox, attempts[0])))
}

// explainAbsence records why a container does not exist: an init container fails, or the kubelet has not created it.
func (c *podCheck) explainAbsence(ctx context.Context, sandbox *cri.PodSandbox, spec corev1.Container, all []*cri.Container) error {
	for _, first := range c.manifest.pod.Spec.InitContainers {
		attempts := attemptsOf(first.Name, all)
		if len(attempts) == 0 || !hasExited(attempts[0]) {
			continue
		}
		status, err := c.status(ctx, attempts[0])
		if err != nil || status.GetExitCode() != 0 {
			c.explainExit(sandbox, attempts[0], status)
			return err
		}
	}

	c.Why = fmt.Sprintf("the kubelet has not created container %s; check that the node has or can pull %s, and read `journalctl -u kubelet`",
		spec.Name, spec.Image)
	return nil
}

// explainExit records why a container has exited. A container that could not be started has no log, but the runtime has a message.
func (c *podCheck) explainExit(sandbox *cri.PodSandbox, container *cri.Container, status *cri.ContainerStatus) {
	c.Starts = int(container.GetMetadata().GetAttempt()) + 1
	c.Why = cmp.Or(host.Cause(c.log(sandbox, container)), status.GetMessage(),
		fmt.Sprintf("container %s has exited with code %d and logged nothing; read `crictl inspect %s`",
			container.GetMetadata().GetName(), status.GetExitCode(), container.Id))
}

func (c *podCheck) status(ctx context.Context, container *cri.Container) (*cri.ContainerStatus, error) {
	answer, err := c.runtime.ContainerStatus(ctx, &cri.ContainerStatusRequest{ContainerId: container.Id})
	return answer.GetStatus(), err
}

// log returns the end of one attempt's log. The pod's UID and the attempt are in the path, so no earlier pod's log is read.
func (c *podCheck) log(sandbox *cri.PodSandbox, container *cri.Container) string {
	return c.host.Tail(path.Join(c.logDir(sandbox, container), fmt.Sprintf("%d.log", container.GetMetadata().GetAttempt())), 0)
}

// logDir follows BuildContainerLogsDirectory in pkg/kubelet/kuberuntime/helpers.go.
func (c *podCheck) logDir(sandbox *cri.PodSandbox, container *cri.Container) string {
	pod := sandbox.GetMetadata()
	dir := strings.Join([]string{pod.GetNamespace(), pod.GetName(), pod.GetUid()}, "_")
	return path.Join(c.runtime.logDir, dir, container.GetMetadata().GetName())
}

// attemptsOf returns the containers with a name, in the order of all.
func attemptsOf(name string, all []*cri.Container) []*cri.Container {
	return slices.DeleteFunc(slices.Clone(all), func(c *cri.Container) bool { return c.GetMetadata().GetName() != name })
}
