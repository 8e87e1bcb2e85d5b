package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

const (
	reapLimit         = 2 * time.Minute
	stepLimit         = time.Minute   // for read-only steps
	disruptionTimeout = 2 * time.Hour // for disruptive steps: a slow disk copies 5 MiB/s, and there are several members
	compareLimit      = 30 * time.Minute
	compareSoon       = 10 * time.Minute // the retry delay after an inconclusive comparison
	alarmAfter        = 3                // consecutive failures of a step before it is reported as an alarm
)

// housekeeping periodically maintains the membership, checks health, and frees space.
func (t *leaderTerm) housekeeping(ctx, life context.Context) {
	h := &housekeeping{leaderTerm: t, life: life, failing: map[string]int{}}
	defer h.closeClient()
	for wait := t.tuning.poll; sleep.About(ctx, wait) == nil; wait = h.next() {
		h.round(ctx)
	}
}

type housekeeping struct {
	*leaderTerm
	life    context.Context //nolint:containedctx // outlives the round: see withRestartLock
	all     []peers.Endpoint
	members *peers.Client // connected to all members; nil: not connected
	busy    bool          // the last round changed something, so run the next one soon
	alarms  []string
	failing map[string]int // consecutive failures, by step
	failed  []string       // in this round
}

func (h *housekeeping) next() time.Duration {
	if h.busy {
		return h.tuning.poll
	}
	return h.tuning.housekeeping
}

// round runs the steps in order. Once connected, a failed step does not prevent the others.
func (h *housekeeping) round(ctx context.Context) {
	h.busy, h.failed = false, nil
	if h.step(ctx, "connecting to the members", stepLimit, h.dial) {
		h.step(ctx, "members", reapLimit, h.reap)
		h.healths(ctx)
		h.step(ctx, "space", disruptionTimeout, h.space)
	}
	shown := append(slices.Clone(h.alarms), h.failed...)
	h.updateStatus(func(s *status.Etcd) { s.Alarms = shown })
}

// step runs one step with a timeout. Repeated failures are reported in the status.
func (h *housekeeping) step(ctx context.Context, what string, limit time.Duration, do func(context.Context) error) bool {
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done within %s", limit))
	defer cancel()
	err := do(limited)
	if err == nil || ctx.Err() != nil {
		h.failing[what] = 0
		return err == nil
	}
	h.Logger.Warn("housekeeping of etcd", "etcd", h.Member.Name, "what", what, "error", err)
	if h.failing[what]++; h.failing[what] >= alarmAfter {
		h.failed = append(h.failed, fmt.Sprintf("housekeeping, %s: %v", what, err))
	}
	return false
}

// dial connects to the members that the lineage currently lists.
func (h *housekeeping) dial(ctx context.Context) error {
	record, err := h.Reconciler.Lineage(ctx, h.Member.Name)
	if err != nil && h.members != nil {
		return nil //nolint:nilerr // keep the previous members: detecting a full etcd must not depend on the store
	}
	if err != nil {
		record = h.record
	}
	if !h.isCurrent(record) {
		return delta.ErrFenced
	}
	all := endpoints(record)
	if h.members != nil && slices.Equal(all, h.all) {
		return nil
	}
	members, err := h.dialAll(ctx, all)
	if err != nil {
		return err
	}
	h.closeClient()
	h.all, h.members = all, members
	return nil
}

func (h *housekeeping) closeClient() {
	if h.members != nil {
		_ = h.members.Close()
		h.members = nil
	}
}

// dialAll connects to the members and checks that they belong to the term's cluster.
func (t *leaderTerm) dialAll(ctx context.Context, all []peers.Endpoint) (*peers.Client, error) {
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

func (h *housekeeping) reap(ctx context.Context) error {
	did, err := h.Reconciler.Reap(ctx, h.Member, h.members)
	if did != "" {
		h.Logger.Info("members of etcd", "etcd", h.Member.Name, "did", did, "error", err)
	}
	h.busy = did != "" && err == nil
	return err
}

// healths queries every member's health and records it in the status.
func (h *housekeeping) healths(ctx context.Context) {
	answers := h.members.Healths(ctx)
	if ctx.Err() != nil {
		return
	}
	h.updateStatus(func(s *status.Etcd) {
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
