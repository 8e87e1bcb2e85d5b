package readiness

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/plan"
	"rekindle/agent/probe"
	"rekindle/agent/storage"
)

const (
	// haltExplains is how long after the agent has stopped etcd, for a rollback or a rescue, a stopped etcd is no evidence.
	haltExplains = 2 * time.Hour
	// etcdTimeout is how long an etcd on other nodes may take to answer. With less, a slow one counts as away.
	etcdTimeout = 2 * time.Second
)

// attribute corrects whether the control plane's failures may have their cause outside the node.
func (t *Tracker) attribute(ctx context.Context, want *plan.Plan, failures []Failure) {
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	halted := slices.ContainsFunc(want.Etcd, func(member plan.Etcd) bool { return time.Since(t.Memory.HaltedAt(member.Name)) < haltExplains })

	for i, f := range failures {
		isEtcdUnit := slices.ContainsFunc(want.Etcd, func(member plan.Etcd) bool { return member.Unit == f.Component })
		isEtcd := f.Probe == probe.EtcdPods || f.Probe == probe.Etcd || isEtcdUnit
		switch {
		case isEtcd && halted && f.Starts == 0:
			failures[i].Shared = true
		case f.Probe == probe.APIServerPod && f.Shared:
			failures[i].Shared = !storage.Answers(ctx, t.Host.Read, want)
		}
	}
}
