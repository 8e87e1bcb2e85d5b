package readiness

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/controlplane/etcdcheck"
	"rekindle/agent/health/probe"
	"rekindle/agent/plan"
)

const (
	// haltExplains is how long a stopped etcd does not count against a publication, after the agent has stopped etcd for a rollback or a
	// rescue.
	haltExplains = 2 * time.Hour
	// etcdTimeout is how long an etcd on other nodes may take to answer. With less, a slow etcd counts as unreachable.
	etcdTimeout = 2 * time.Second
)

// etcdState is what a node knows about etcd, besides its probes.
type etcdState struct {
	halted  time.Time   // when the agent last stopped a member on this node
	answers func() bool // asks the API server's etcd, which may take etcdTimeout
}

func (t *Tracker) etcdState(ctx context.Context, want *plan.Plan) etcdState {
	state := etcdState{answers: func() bool {
		ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
		defer cancel()
		return etcdcheck.Answers(ctx, t.Host.Read, want)
	}}

	for _, member := range want.Etcd {
		if at := t.haltedAt(member.Name); at.After(state.halted) {
			state.halted = at
		}
	}
	return state
}

// isShared reports whether a failure may have its cause outside the node. For the control plane, the answer depends on etcd's state.
func (s etcdState) isShared(want *plan.Plan, f Failure) bool {
	isEtcdUnit := slices.ContainsFunc(want.Etcd, func(member plan.Etcd) bool { return member.Unit == f.Component })
	isEtcd := f.Probe == probe.EtcdPods || f.Probe == probe.Etcd || isEtcdUnit

	switch {
	case isEtcd && time.Since(s.halted) < haltExplains && f.Starts == 0:
		return true
	case f.Probe == probe.APIServerPod && f.Shared:
		return !s.answers()
	}
	return f.Shared
}
