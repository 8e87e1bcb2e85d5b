package kubelet

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// checkTimeout bounds one check of all static pods. It is longer than a probe's timeout, so a probe that hangs is reported as such.
const checkTimeout = 8 * time.Second

// StaticPods checks a node's static pods, and makes the kubelet run the manifests that are on disk.
type StaticPods struct {
	*node.Base

	mu       sync.Mutex
	versions map[string]version // by the manifest's path; nil until first used

	overdue     map[string]*staleness // by the manifest's path; only ReplaceStale uses it
	fakeRuntime *Runtime              // replaces the container runtime in tests
}

// Pod is the state of a static pod.
type Pod struct {
	Name   string // as in the manifest, without the node's name
	Why    string // why the pod does not work, in one line; empty if it works
	Starts int    // how often a container that has exited was started; otherwise 0

	manifest  manifest
	stale     bool // a sandbox of an earlier manifest or kubelet is in the way
	staleRuns bool // a container runs in such a sandbox
	taken     bool // the manifest on disk has a sandbox
	unknown   bool // the container runtime did not answer
}

// Check returns the state of the plan's static pods, in plan order. own is the node's address. Check is safe for concurrent use.
func (s *StaticPods) Check(ctx context.Context, want *plan.Plan, own netip.Addr) []Pod {
	if !node.HasKubelet(want) {
		return nil
	}
	manifests := s.readManifests(ctx, want)
	if len(manifests) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var sandboxes []*cri.PodSandbox
	r, err := s.connect()
	if err == nil {
		defer r.Close()
		sandboxes, err = r.sandboxes(ctx)
	}

	pods := make([]Pod, len(manifests))
	var checks sync.WaitGroup
	for i, m := range manifests {
		pods[i] = Pod{Name: m.pod.Name, manifest: m}
		pod := &pods[i]
		switch {
		case m.err != nil:
			pod.Why = m.err.Error()
		case err != nil:
			pod.setUnknown(err)
		default:
			checks.Go(func() {
				check := podCheck{Pod: pod, runtime: r, host: s.Host, own: own}
				if err := check.run(ctx, want.Node, sandboxes); err != nil {
					pod.setUnknown(err)
				}
			})
		}
	}
	checks.Wait()
	return pods
}

func (p *Pod) setUnknown(err error) {
	p.unknown = true
	p.Why = fmt.Sprintf("the container runtime does not answer: %v; read `journalctl -u containerd`", err)
}

// run fills in the pod's state. An error means that the container runtime did not answer.
func (c *podCheck) run(ctx context.Context, nodeName string, all []*cri.PodSandbox) (err error) {
	current, stale := sandboxesOf(c.manifest, nodeName, all)
	c.staleRuns, err = c.runtime.anyRunning(ctx, stale)
	if err != nil {
		return err
	}
	c.taken = len(current) > 0
	awaited := len(stale) > 0 || c.Name == etcdPod && !c.manifest.since.IsZero() // see replace: etcd's waits even if the old one is gone
	c.stale = c.staleRuns || awaited && !c.taken

	policy := c.manifest.pod.Spec.RestartPolicy
	ready := slices.IndexFunc(current, isReady)
	switch {
	case c.stale && c.taken: // the earlier pod would answer the probes, and hold the ports
		c.Why = "the pod of an earlier manifest or kubelet still runs; read `journalctl -u kubelet`"
	case c.stale:
		c.Why = "the kubelet has not started the changed manifest yet; read `journalctl -u kubelet`"
	case c.taken && policy != "" && policy != corev1.RestartPolicyAlways:
		// The pod may end, and then the kubelet stops its sandbox.
	case ready < 0:
		c.Why = "the kubelet has not started it; read `journalctl -u kubelet`"
	default:
		return c.checkContainers(ctx, current[ready])
	}
	return nil
}
