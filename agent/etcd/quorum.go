package etcd

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
)

// ec2QueryDelay is how long to wait for the members before querying EC2 for whether they still exist.
const ec2QueryDelay = 200 * time.Millisecond

// progressAttempts is the number of attempts to read the leader's progress, which fails during an election. After that the node decides
// without it, and may start from an older disk. More attempts delay each start beside a leader that never answers this request.
const progressAttempts = 4

var errNobodyLeft = errors.New("EC2 reports that all other members are terminated")

// quorum requests a linearizable member list from the other members. In a VPC, connections to a terminated instance are not refused, so
// the request would hang until its timeout. If EC2 reports all of them as terminated, quorum cancels it early and also returns the
// instance states. "Not found" does not cancel it, because slow members must get the chance to respond.
func (r *Reconciler) quorum(ctx context.Context, member plan.Etcd, facts Facts) (*Quorum, *Instances) {
	record := facts.Record
	queryCtx, end := context.WithCancelCause(ctx)
	result := make(chan *Instances, 1)
	go func() {
		select {
		case <-queryCtx.Done():
			result <- nil
			return
		case <-time.After(ec2QueryDelay):
		}
		states := r.instances(queryCtx, member.Name, record)
		if r.anybodyLeft(record, states) {
			states = nil
		} else {
			end(errNobodyLeft)
		}
		result <- states
	}()
	members, err := r.view(queryCtx, member, facts)
	end(nil)
	states := <-result
	switch {
	case err == nil:
		return &Quorum{Reachable: true, Members: members}, nil
	case states != nil:
		return &Quorum{Why: errNobodyLeft.Error()}, states
	default:
		return &Quorum{Why: err.Error()}, nil
	}
}

// view requests the member list. If this node has sound data to start from, it returns the leader's view of the members' logs.
func (r *Reconciler) view(ctx context.Context, member plan.Etcd, facts Facts) ([]peers.Progress, error) {
	cluster, err := r.dial(ctx, member, facts.Record)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	for n := 1; ; n++ {
		if _, err = cluster.View(ctx); err != nil || facts.Found.State != datadir.Sound {
			return nil, err
		}
		members, err := cluster.Progress(ctx)
		if err == nil {
			return members, nil
		}
		if n == progressAttempts || r.pause(ctx, time.Second) != nil {
			r.Logger.Warn("cannot determine whether this data is an older copy", "etcd", member.Name, "error", err)
			return nil, nil
		}
	}
}

// anybodyLeft reports whether another member may still be alive, according to EC2.
func (r *Reconciler) anybodyLeft(record *Lineage, states *Instances) bool {
	if states.Unknown != nil {
		return true
	}
	for _, m := range record.Members {
		if m.Instance != r.Instance && !states.Terminated[m.Instance] {
			return true
		}
	}
	return false
}
