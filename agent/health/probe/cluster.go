package probe

import (
	"context"
	"slices"
	"sync"

	"rekindle/agent/controlplane/kms"
	"rekindle/agent/etcd"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// etcd checks the node's members, all at once.
func (r *Round) etcd(ctx context.Context) []Failure {
	members := make([][]Failure, len(r.Want.Etcd))
	var checks sync.WaitGroup
	for i, member := range r.Want.Etcd {
		checks.Go(func() { members[i] = memberFailures(ctx, member) })
	}
	checks.Wait()
	return slices.Concat(members...)
}

func memberFailures(ctx context.Context, member plan.Etcd) []Failure {
	err := etcd.Healthy(ctx, member)
	if err == nil {
		return nil
	}

	f := Failure{Component: ComponentEtcd + member.Name, Why: err.Error(), Hint: podHint}
	switch {
	case etcd.IsLeaderless(err):
		f.Shared, f.Outage = true, true
		f.Hint = "run `rekindle status` on the other etcd nodes, and check that this node reaches them"
	case member.Unit != "":
		f.Hint = "read `journalctl -u " + member.Unit + "`"
	}
	return []Failure{f}
}

// voter fails while the node's etcd member is a learner. If such a node were ready, an instance refresh would terminate the next master,
// and etcd would lose its quorum. The only voter's successor passes, because that voter hands over before it leaves.
func (r *Round) voter(context.Context) []Failure {
	cluster := r.Recorder.Snapshot().LearnerCluster()
	if cluster == "" {
		return nil
	}
	return []Failure{{Component: ComponentEtcd + cluster, Why: "this node's member is still a learner",
		Hint: "run `rekindle etcd members` on this node, and check that it reaches the store and the other masters"}}
}

func (r *Round) apiServer(ctx context.Context) []Failure {
	if err := r.APIHealthy(ctx, r.Want); err != nil {
		return []Failure{{Component: "API server", Why: err.Error(), Shared: !hasEtcd(r.Machine), Hint: podHint}}
	}
	return nil
}

// kms checks that the KMS key for Secrets works.
func (*Round) kms(ctx context.Context) []Failure {
	if err := kms.Healthy(ctx, kms.Socket); err != nil {
		return []Failure{{Component: "KMS plugin", Why: err.Error(), Shared: true}}
	}
	return nil
}

// node fails if the Node is not ready or no master serves. An open watch can outlast the API server's health, so a node without an API
// server also checks the masters' gossip.
func (r *Round) node(context.Context) []Failure {
	f, current := Failure{Component: ComponentNode, Shared: true}, r.NodeState
	others, _, _ := r.Others.Get()

	switch {
	case !hasAPIServer(r.Machine) && MastersAreDown(others):
		f.Why, f.Reason, f.Outage = "no master has a healthy API server", reasons.APIServerSilent, true
		f.Hint = "run `rekindle status` on a master"
	case !current.Ready:
		f.Why, f.Reason, f.Hint = current.Message, current.Reason, current.Hint
		f.Outage = current.Reason == reasons.APIServerSilent
		f.Shared = current.Reason != reasons.NodeNotReady // the kubelet's own finding
	default:
		return nil
	}
	return []Failure{f}
}

// MastersAreDown reports whether there are live masters, and none of them serves.
func MastersAreDown(others []peer.Status) bool {
	serves := func(p peer.Status) bool {
		return p.IsLiveMaster() && (p.API == peer.Healthy || p.API == peer.Leaving)
	}
	return slices.ContainsFunc(others, peer.Status.IsLiveMaster) && !slices.ContainsFunc(others, serves)
}
