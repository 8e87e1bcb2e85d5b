package probe

import (
	"context"
	"slices"

	"rekindle/agent/health/newpod"
	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
)

const podHint = "read its log in /var/log/pods on this node: see docs/guides/logs.md"

func (r *Round) runtime(context.Context) []Failure {
	return fromNewPod(ComponentRuntime, r.newPods().Runtime, "check `containerd` and `kubelet` in the configuration, and read `journalctl -u containerd`")
}

func (r *Round) newPod(context.Context) []Failure {
	return fromNewPod(ComponentPod, r.newPods().Pod, "check /etc/cni/net.d and /opt/cni/bin, and read `journalctl -u containerd`")
}

func (r *Round) newPods() newpod.Results {
	results, _ := r.NewPods.Results()
	return results
}

func fromNewPod(component string, result newpod.Result, hint string) []Failure {
	if result.State == newpod.Passed {
		return nil
	}
	return []Failure{{Component: component, Why: result.Why, Hint: hint, Shared: result.Shared, Certain: result.Certain,
		Unknown: result.State != newpod.Failed, Skipped: result.State == newpod.Skipped}}
}

// CheckedPods returns the state of the static pods. A round checks them once.
func (r *Round) CheckedPods(ctx context.Context) []kubelet.Pod {
	r.podsOnce.Do(func() { r.pods = r.StaticPods.Check(ctx, r.Want, r.Address) })
	return r.pods
}

func (r *Round) etcdPods(ctx context.Context) []Failure     { return r.failingPods(ctx, EtcdPods) }
func (r *Round) apiServerPod(ctx context.Context) []Failure { return r.failingPods(ctx, APIServerPod) }
func (r *Round) otherPods(ctx context.Context) []Failure    { return r.failingPods(ctx, OtherPods) }

// failingPods returns the static pods of one probe that do not work.
func (r *Round) failingPods(ctx context.Context, of Name) (all []Failure) {
	shared := of == APIServerPod && !hasEtcd(r.Machine) // its liveness probe includes etcd
	for _, pod := range r.CheckedPods(ctx) {
		if pod.Why != "" && r.probeOf(pod) == of {
			all = append(all, Failure{Component: "pod " + pod.Name, Why: pod.Why, Starts: pod.Starts, Hint: podHint,
				Shared: shared, Extra: of == OtherPods})
		}
	}
	return all
}

func (r *Round) probeOf(pod kubelet.Pod) Name {
	switch {
	case slices.ContainsFunc(r.Want.Etcd, func(member plan.Etcd) bool { return pod.Name == "etcd-"+member.Name }):
		return EtcdPods
	case pod.Name == "kube-apiserver":
		return APIServerPod
	}
	return OtherPods
}
