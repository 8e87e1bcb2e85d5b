package kubelet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/sleep"
)

// EndRemoved stops the containers of a static pod in kube-system whose manifest was removed, unless the kubelet does so in time. It
// keeps trying until ctx ends. A kubelet leaves them running if it is down, or has never reached an API server: see ReplaceStale.
func (s *StaticPods) EndRemoved(ctx context.Context, nodeName, pod string) {
	var m manifest
	m.pod.Name, m.pod.Namespace = pod, metav1.NamespaceSystem

	for sleep.For(ctx, noticeWithin) == nil {
		if err := s.stopContainers(ctx, nodeName, m); err != nil && ctx.Err() == nil {
			s.Logger.Warn("cannot stop a removed static pod: check `systemctl status containerd`, or end its process", "pod", pod, "error", err)
		}
	}
}

// stopContainers gives each running container the default grace period, so one that the kubelet is stopping still ends in order.
func (s *StaticPods) stopContainers(ctx context.Context, nodeName string, m manifest) error {
	ctx, cancel := context.WithTimeout(ctx, m.gracePeriod()+checkTimeout)
	defer cancel()
	r, err := s.connect()
	if err != nil {
		return err
	}
	defer r.Close()
	all, err := r.sandboxes(ctx)
	if err != nil {
		return fmt.Errorf("sandboxes: %w", err)
	}

	var errs []error
	for _, sandbox := range slices.Concat(sandboxesOf(m, nodeName, all)) {
		containers, err := r.containers(ctx, sandbox)
		errs = append(errs, err)
		for _, c := range containers {
			if !isRunning(c) {
				continue
			}
			s.Logger.Info("a removed static pod still runs, so the agent stops it", "pod", m.pod.Name, "container", c.GetMetadata().GetName())
			_, err := r.StopContainer(ctx, &cri.StopContainerRequest{ContainerId: c.Id, Timeout: int64(m.gracePeriod().Seconds())})
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
