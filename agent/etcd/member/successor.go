package member

import (
	"context"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// promotedWithin is how long the only voter waits for its learner's promotion. Its API server has ended by then.
const promotedWithin = 20 * time.Second

// Candidate answers what the promotion of a master's learner depends on, beside a single voter.
type Candidate struct {
	// Succeeds reports whether the group terminates the voter's instance once this master is in service.
	Succeeds func(ctx context.Context, voter string) bool
	// IsProved reports whether this master works, apart from its vote.
	IsProved func(ctx context.Context) bool
}

// promotion implements etcd.Reconciler.Promotion.
func (m *Members) promotion(ctx context.Context, in *node.Inputs, member plan.Etcd, voter etcd.Member) (p etcd.Promotion) {
	if m.Candidate == nil || m.Once { // no agent would stay to promote the learner
		return etcd.PromoteNow
	}

	leaving, _ := readDepartures(ctx, in.Records) // the promotion needs the store too
	_, leaves := leaving[voter.Instance]
	switch {
	case leaves:
		return etcd.PromoteNow
	case m.Candidate.Succeeds(ctx, voter.Instance):
		p = etcd.StandBy
	case m.Candidate.IsProved(ctx):
		p = etcd.PromoteNow
	default:
		p = etcd.Unproved
	}

	m.Recorder.Etcd(member.Name, func(e *status.Etcd) { e.StandsBy = p == etcd.StandBy })
	return p
}

// hasSuccessor reports whether this node has the only voter of a cluster that also has a learner.
func (m Local) hasSuccessor(ctx context.Context) bool {
	for _, member := range m.settings.Members {
		record, err := m.reconciler.Lineage(ctx, member.Name)
		if err != nil || record == nil {
			continue
		}
		for _, other := range record.Members {
			if voter := record.SoleVoterBeside(other.Instance); voter != nil && voter.Instance == m.cloud.Instance.ID {
				return true
			}
		}
	}
	return false
}

// handOver has the only voter's learner promoted. The two voters then depend on each other until this member has left.
func (m Local) handOver(ctx context.Context) error {
	if !m.hasSuccessor(ctx) {
		return nil
	}
	if err := recordDeparture(ctx, m.cloud.Records, m.cloud.Instance.ID); err != nil {
		return err
	}

	waiting, cancel := context.WithTimeout(ctx, promotedWithin)
	defer cancel()
	for m.hasSuccessor(waiting) && sleep.For(waiting, time.Second/2) == nil {
		m.Logger.Debug("the successor is still a learner")
	}
	if waiting.Err() != nil {
		m.Logger.Warn("the successor is still a learner, so it takes over only after this instance is terminated", "waited", promotedWithin)
	}
	return nil
}
