package kubelet

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/internal/sleep"
)

// Remove deletes a static pod's manifest. Until stop is called, it then stops the pod's containers unless the kubelet does so in time.
// A kubelet leaves them running if it is down, or has never reached an API server: see ReplaceStale.
//
// If the manifest has gone already, as on a second attempt, the pod is taken to be in kube-system and named after the file.
func (s *StaticPods) Remove(ctx context.Context, nodeName, file string) (stop func(), err error) {
	m := manifest{path: file}
	if digest, _, _ := m.read(s.Host); digest == "" {
		m.pod.Name, m.pod.Namespace = strings.TrimSuffix(path.Base(file), path.Ext(file)), metav1.NamespaceSystem
	}
	if err := s.Host.Remove(file); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	var ending sync.WaitGroup
	ending.Go(func() { s.keepStopped(ctx, nodeName, m) })
	return func() {
		cancel()
		ending.Wait()
	}, nil
}

func (s *StaticPods) keepStopped(ctx context.Context, nodeName string, m manifest) {
	for sleep.For(ctx, noticeWithin) == nil {
		if err := s.stopContainers(ctx, nodeName, m); err != nil && ctx.Err() == nil {
			s.Logger.Warn("cannot stop a removed static pod: check `systemctl status containerd`, or end its process",
				"pod", m.pod.Name, "error", err)
		}
	}
}

// stopContainers gives each running container the pod's grace period, so one that the kubelet is stopping still ends in order.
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
