package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

const (
	reapLimit         = 2 * time.Minute
	stepLimit         = time.Minute   // for read-only steps
	disruptionTimeout = 2 * time.Hour // for disruptive steps: a slow disk copies 5 MiB/s, and there are several members
	defragEvery       = time.Hour     // how often to check whether defragmentation is worthwhile
	compareLimit      = 30 * time.Minute
	compareSoon       = 10 * time.Minute // the retry delay after an inconclusive comparison
	shownAfter        = 3                // consecutive failures of a step before it is reported as an alarm
)

// upkeep periodically maintains the membership, checks health, and frees space.
func (t *term) upkeep(ctx, life context.Context) {
	u := &upkeep{term: t, life: life, failing: map[string]int{}}
	defer u.closeClient()
	for wait := t.pace.poll; sleep.For(ctx, wait) == nil; wait = u.next() {
		u.round(ctx)
	}
}

type upkeep struct {
	*term
	life    context.Context //nolint:containedctx // outlives the round: see withRestartLock
	all     []peers.Endpoint
	members *peers.Client // connected to all members; nil: not connected
	busy    bool          // the last round changed something, so run the next one soon
	asked   time.Time     // when defragmentation was last considered
	alarms  []string
	failing map[string]int // consecutive failures, by step
	failed  []string       // in this round
}

func (u *upkeep) next() time.Duration {
	if u.busy {
		return u.pace.poll
	}
	return u.pace.upkeep
}

// round runs the steps in order. Once connected, a failed step does not prevent the others.
func (u *upkeep) round(ctx context.Context) {
	u.busy, u.failed = false, nil
	if u.step(ctx, "asking the members", stepLimit, u.dial) {
		u.step(ctx, "members", reapLimit, u.reap)
		u.healths(ctx)
		u.step(ctx, "space", disruptionTimeout, u.space)
		u.step(ctx, "defragmentation", disruptionTimeout, u.defragment)
	}
	shown := append(slices.Clone(u.alarms), u.failed...)
	u.updateStatus(func(s *status.Etcd) { s.Alarms = shown })
}

// step runs one step with a timeout. Repeated failures are reported in the status.
func (u *upkeep) step(ctx context.Context, what string, limit time.Duration, do func(context.Context) error) bool {
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done within %s", limit))
	defer cancel()
	err := do(limited)
	if err == nil || ctx.Err() != nil {
		u.failing[what] = 0
		return err == nil
	}
	u.Logger.Warn("upkeep of etcd", "etcd", u.Member.Name, "what", what, "error", err)
	if u.failing[what]++; u.failing[what] >= shownAfter {
		u.failed = append(u.failed, fmt.Sprintf("upkeep, %s: %v", what, err))
	}
	return false
}

// dial connects to the members that the lineage currently lists.
func (u *upkeep) dial(ctx context.Context) error {
	record, err := u.Reconciler.Lineage(ctx, u.Member.Name)
	if err != nil && u.members != nil {
		return nil //nolint:nilerr // keep the previous members: detecting a full etcd must not depend on the store
	}
	if err != nil {
		record = u.record
	}
	if !u.isCurrent(record) {
		return delta.ErrFenced
	}
	all := endpoints(record)
	if u.members != nil && slices.Equal(all, u.all) {
		return nil
	}
	members, err := u.dialAll(ctx, all)
	if err != nil {
		return err
	}
	u.closeClient()
	u.all, u.members = all, members
	return nil
}

func (u *upkeep) closeClient() {
	if u.members != nil {
		_ = u.members.Close()
		u.members = nil
	}
}

// dialAll connects to the members and checks that they belong to the term's cluster.
func (t *term) dialAll(ctx context.Context, all []peers.Endpoint) (*peers.Client, error) {
	members, err := t.Dial(ctx, all)
	if err != nil {
		return nil, err
	}
	view, err := members.View(ctx) // pins the client to this cluster ID
	if err == nil && view.ClusterID != t.cluster {
		err = fmt.Errorf("%w: its cluster id is %x, not %x", peers.ErrOtherServer, view.ClusterID, t.cluster)
	}
	if err != nil {
		return nil, errors.Join(err, members.Close())
	}
	return members, nil
}

func (u *upkeep) reap(ctx context.Context) error {
	did, err := u.Reconciler.Reap(ctx, u.Member, u.members)
	if did != "" {
		u.Logger.Info("members of etcd", "etcd", u.Member.Name, "did", did, "error", err)
	}
	u.busy = did != "" && err == nil
	return err
}

// healths queries every member's health and records it in the status.
func (u *upkeep) healths(ctx context.Context) {
	answers := u.members.Healths(ctx)
	if ctx.Err() != nil {
		return
	}
	u.updateStatus(func(s *status.Etcd) {
		for _, a := range answers {
			at := slices.IndexFunc(s.Members, func(m status.EtcdMember) bool { return m.Name == a.Name })
			if at >= 0 {
				setHealth(&s.Members[at], a)
			}
		}
	})
}

func setHealth(m *status.EtcdMember, a peers.Answer) {
	if a.Err != nil {
		m.Health = a.Err.Error()
		return
	}
	m.Health, m.Version, m.DBSize, m.InUse, m.Quota = a.Condition(), a.Version, a.DBSize, a.DBInUse, a.Quota
}
