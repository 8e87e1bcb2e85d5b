package newpod

import (
	"context"
	"errors"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/kubelet"
	"rekindle/internal/sleep"
)

// removalLag is how long a stopped sandbox stays. The kubelet may be stopping its container too, which containerd retries for half a
// second. If the sandbox is gone by then, containerd 2.4 panics (internal/cri/nri, StopContainer).
const removalLag = time.Second

// stopResult is the result of stopPods.
type stopResult struct {
	stopped []string // the sandboxes that wait for their removal
	failed  int
	err     error // the last failure
}

// stopPods stops the probe's pods on a network, including the pods of an earlier agent. It removes the pods that ended long ago.
func stopPods(ctx context.Context, runtime *kubelet.Runtime, on network) (s stopResult) {
	filter := &cri.PodSandboxFilter{LabelSelector: map[string]string{label: string(on)}}
	found, err := runtime.ListPodSandbox(ctx, &cri.ListPodSandboxRequest{Filter: filter})
	if err != nil {
		return stopResult{err: err}
	}

	for _, sandbox := range found.Items {
		// A user's pod can have the label too, but only the kubelet's pods have this annotation.
		if sandbox.Labels[label] != string(on) || sandbox.Annotations[kubelet.SeenAnnotation] != "" {
			continue
		}

		isStale := sandbox.State == cri.PodSandboxState_SANDBOX_NOTREADY && time.Since(time.Unix(0, sandbox.CreatedAt)) > 2*startTimeout
		_, err := runtime.StopPodSandbox(ctx, &cri.StopPodSandboxRequest{PodSandboxId: sandbox.Id})
		if err == nil && isStale {
			_, err = runtime.RemovePodSandbox(ctx, &cri.RemovePodSandboxRequest{PodSandboxId: sandbox.Id})
		}
		if err != nil {
			s.failed, s.err = s.failed+1, err
		} else if !isStale {
			s.stopped = append(s.stopped, sandbox.Id)
		}
	}
	return s
}

// removeLater removes stopped sandboxes in the background, so that the probe's result does not wait.
func (m machine) removeLater(ctx context.Context, ids []string) {
	if len(ids) == 0 {
		return
	}
	m.removals.Go(func() {
		if sleep.For(ctx, m.removalLag) == nil {
			m.logLeftover(m.remove(ctx, ids))
		}
	})
}

func (m machine) remove(ctx context.Context, ids []string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	runtime, err := kubelet.OpenRuntime(m.Host)
	if err != nil {
		return err
	}
	defer runtime.Close()

	for _, id := range ids {
		_, failure := runtime.RemovePodSandbox(ctx, &cri.RemovePodSandboxRequest{PodSandboxId: id})
		err = errors.Join(err, failure)
	}
	return err
}

func (m machine) logLeftover(err error) {
	if err != nil {
		m.Logger.Debug("new pod: its removal is left to the next probe, or to the kubelet", "error", err)
	}
}
