package probe

import (
	"context"
	"maps"
	"slices"

	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/node/sysctl"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// settings reads back what the kernel and the kubelet run with. Each setting is a component of its own, so that an old difference does
// not excuse a new one in a trial.
func (r *Round) settings(ctx context.Context) (all []Failure) {
	add := func(owner string, differences map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(differences)) {
			all = append(all, Failure{Component: owner + name, Why: differences[name]})
		}
	}

	add("sysctl ", sysctl.Differences(r.Host, r.Want.Files))
	if node.HasKubelet(r.Want) {
		add("kubelet setting ", kubelet.Differences(r.Host, r.Want.Files, r.kubeletPID(ctx)))
	}
	return all
}

// kubeletPID returns 0 if no kubelet runs, or if the node knows that a restart is due.
func (r *Round) kubeletPID(ctx context.Context) uint32 {
	awaitsTurn := func(w status.Warning) bool { return w.Reason == reasons.TurnAwaited }
	if !isReal(r.Machine) || slices.ContainsFunc(r.Recorder.Snapshot().Warnings, awaitsTurn) {
		return 0
	}

	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()
	state, _ := r.Units.State(ctx, KubeletUnit) // the probe of units reports the error
	return state.PID
}
