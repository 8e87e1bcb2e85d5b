package kubelet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/internal/sleep"
)

const kubeletUnit = "kubelet.service"

// How long the kubelet gets to replace a pod by itself. Longer times prolong an outage, and shorter ones restart a kubelet that is only
// slow.
const (
	idleLimit = 10 * time.Second // while no container runs in the stale sandbox
	// orphanLimit applies once the successor has started. A kubelet does that only if it was restarted and does not know the old pod. It
	// then gives that pod one second, but only after it has reached an API server (pkg/kubelet/kubelet_pods.go, HandlePodCleanups).
	orphanLimit = 5 * time.Second
	graceMargin = 30 * time.Second // otherwise, beyond the pod's termination grace period
)

// The pauses between replacements of one pod. They double, so a manifest that the kubelet rejects causes few restarts.
const (
	firstPause = 30 * time.Second
	lastPause  = 10 * time.Minute
)

// replaceTimeout bounds the kubelet's restart and the stopping of sandboxes.
const replaceTimeout = 2 * time.Minute

// staleness tracks a pod that has a stale sandbox.
type staleness struct {
	version   time.Time // when the manifest changed
	since     time.Time // when the sandbox was first seen to be stale
	idleSince time.Time // since when no container has run in it; zero while one runs
	tries     sleep.Pacer
}

// ReplaceStale makes the kubelet run the manifests on disk if it has not done so in time. One goroutine calls it with each result of
// Check.
//
// A kubelet that has never reached an API server does not remove a static pod (pkg/kubelet/kubelet.go, deletePod: "skipping delete
// because sources aren't ready yet"), and the pod's successor waits for that. A restarted kubelet starts the successor, but leaves the
// old sandbox running. So the agent restarts the kubelet, and then stops the old sandbox.
func (s *StaticPods) ReplaceStale(ctx context.Context, nodeName string, pods []Pod) {
	due := s.trackStale(pods, time.Now())
	if len(due) == 0 || s.Ending.Load() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, replaceTimeout)
	defer cancel()
	state, err := s.Units.State(ctx, kubeletUnit)
	if err != nil || state.Active != "active" {
		return // nothing would start the successor
	}

	for _, pod := range due {
		s.Logger.Warn("the kubelet has not replaced a changed static pod, so the agent does", "path", pod.manifest.path, "started", pod.taken)
	}
	if err := s.replace(ctx, nodeName, due, pods); err != nil {
		s.Logger.Warn("cannot replace a static pod", "error", err)
	}

	for _, pod := range due {
		s.overdue[pod.manifest.path].tries.Pause(time.Now(), firstPause, lastPause)
	}
}

// trackStale updates the pods' timers, and returns the pods whose time is up.
func (s *StaticPods) trackStale(pods []Pod, now time.Time) (due []Pod) {
	before := s.overdue
	s.overdue = map[string]*staleness{}

	for _, pod := range pods {
		tracked := before[pod.manifest.path]
		if pod.unknown && tracked != nil { // the timers start again, and the pause stays
			tracked.since, tracked.idleSince = now, time.Time{}
			s.overdue[pod.manifest.path] = tracked
		}
		if pod.unknown || !pod.stale {
			continue
		}

		if tracked == nil || !tracked.version.Equal(pod.manifest.since) {
			tracked = &staleness{version: pod.manifest.since, since: now}
		}
		switch {
		case pod.staleRuns:
			tracked.idleSince = time.Time{}
		case tracked.idleSince.IsZero():
			tracked.idleSince = now
		}
		s.overdue[pod.manifest.path] = tracked

		if tracked.isDue(pod, now) {
			due = append(due, pod)
		}
	}
	return due
}

func (t *staleness) isDue(pod Pod, now time.Time) bool {
	graceIsOver := now.Sub(t.since) >= pod.manifest.gracePeriod()+graceMargin
	idle := !t.idleSince.IsZero() && now.Sub(t.idleSince) >= idleLimit
	orphaned := pod.taken && now.Sub(t.since) >= orphanLimit
	return (idle || orphaned || graceIsOver) && t.tries.Due(now)
}

// The pod that the API server needs, and the API server's.
const (
	etcdPod = "etcd-main"
	apiPod  = "kube-apiserver"
)

// replace restarts the kubelet unless it has started all the due pods' successors, and stops their stale sandboxes. In the other order,
// the old kubelet would start the old pods again.
//
// A kubelet replaces a static pod's mirror pod before it starts the pod (pkg/kubelet/kubelet.go, tryReconcileMirrorPods). On a master
// those requests go to the local API server, where they hang for up to a minute each while etcd is down. So for etcd the agent stops
// that API server, which also frees its other clients. It restarts the kubelet only if that has not helped.
func (s *StaticPods) replace(ctx context.Context, nodeName string, due, all []Pod) error {
	api := slices.IndexFunc(all, func(p Pod) bool { return p.Name == apiPod })
	awaitsAPI := func(p Pod) bool { return p.Name == etcdPod && !p.taken && !p.staleRuns && api >= 0 }
	needsRestart := func(p Pod) bool { return !p.taken && (!awaitsAPI(p) || s.overdue[p.manifest.path].tries.Count > 0) }
	if slices.ContainsFunc(due, needsRestart) {
		if err := s.Units.Do(ctx, "restart", kubeletUnit); err != nil {
			return fmt.Errorf("unit %s: restart: %w", kubeletUnit, err)
		}
	}

	r, err := s.connect()
	if err != nil {
		return err
	}
	defer r.Close()
	sandboxes, err := r.sandboxes(ctx)
	if err != nil {
		return fmt.Errorf("sandboxes: %w", err)
	}

	var stop []*cri.PodSandbox
	for _, pod := range due {
		_, stale := sandboxesOf(pod.manifest, nodeName, sandboxes)
		stop = append(stop, stale...)
		if awaitsAPI(pod) {
			current, stale := sandboxesOf(all[api].manifest, nodeName, sandboxes)
			stop = slices.Concat(stop, current, stale)
		}
	}

	var errs []error
	for _, sandbox := range stop {
		if !isReady(sandbox) {
			continue
		}
		if _, err := r.StopPodSandbox(ctx, &cri.StopPodSandboxRequest{PodSandboxId: sandbox.Id}); err != nil {
			errs = append(errs, fmt.Errorf("pod %s: sandbox %s: %w", sandbox.GetMetadata().GetName(), sandbox.Id, err))
		}
	}
	return errors.Join(errs...)
}
