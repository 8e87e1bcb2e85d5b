package kubelet

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/utils/ptr"

	"rekindle/internal/sleep"
)

const (
	// exitPoll is how often a pod that should end is looked at.
	exitPoll = 200 * time.Millisecond
	// noticeWithin is how long the kubelet may take to notice that a manifest has gone. It uses inotify.
	noticeWithin = 5 * time.Second
)

// AwaitExit returns once no container of a parked pod runs. It kills the pod after its grace period, or at by if that is earlier.
func (s *StaticPods) AwaitExit(ctx context.Context, nodeName, name string, by time.Time) error {
	if !IsParked(s.Host, name) {
		return nil
	}
	m := manifest{path: parkedPath(name)}
	if _, _, err := m.read(s.Host); err != nil {
		return err
	}

	killAt := time.Now().Add(m.gracePeriod() + noticeWithin)
	if !by.IsZero() && by.Before(killAt) {
		killAt = by
	}
	ctx, cancel := context.WithTimeout(ctx, max(time.Until(killAt), 0)+checkTimeout)
	defer cancel()
	r, err := s.connect()
	if err != nil {
		return err
	}
	defer r.Close()

	for {
		runs, err := r.stillRuns(ctx, m, nodeName, !time.Now().Before(killAt))
		if err == nil && runs {
			err = sleep.For(ctx, exitPoll)
		}
		if err != nil {
			return fmt.Errorf("pod %s: %w", m.pod.Name, err)
		}
		if !runs {
			return nil
		}
	}
}

// stillRuns reports whether a container of a static pod runs. With kill, it then stops the pod's sandboxes.
func (r *Runtime) stillRuns(ctx context.Context, m manifest, nodeName string, kill bool) (bool, error) {
	all, err := r.sandboxes(ctx)
	if err != nil {
		return false, err
	}
	own := slices.Concat(sandboxesOf(m, nodeName, all))
	runs, err := r.anyRunning(ctx, own)
	if !runs || !kill {
		return runs, err
	}

	for _, sandbox := range own {
		_, _ = r.StopPodSandbox(ctx, &cri.StopPodSandboxRequest{PodSandboxId: sandbox.Id}) // the next call shows the result
	}
	return true, nil
}

func (m *manifest) gracePeriod() time.Duration {
	return time.Duration(ptr.Deref(m.pod.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)) * time.Second
}
