package member

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/maintenance"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

const (
	// savedWithin is how long the last writes may take to reach a store that answers, while other voters have them too. A member that
	// has just become the last one is also elected within this time.
	savedWithin = 15 * time.Second
	// returnsWithin is how long a member may be silent that is known to have writes which the store lacks. More delays the restore.
	// It also applies while the store is away, since no restore can begin then, and after that, for the uploads to resume.
	returnsWithin = 5 * time.Minute
)

// ErrBehind means that a member and the store both answer, and the store lacks writes.
var ErrBehind = maintenance.ErrBehind

// Save stores all that this node's members have now, unless the store has it. The last voter tries until ctx ends. So does any member
// while the store is away, since all may be ending. If the API server has ended, the last voter also records the revision as the cluster's last.
func (m Local) Save(ctx context.Context) error {
	if m.settings.Backup.Disabled {
		return nil
	}

	var errs []error
	for _, member := range m.settings.Members {
		saved, err := m.save(ctx, member)
		if err == nil && saved.isAlone && m.IsAside() && hasEnded(ctx, m.apiServer) {
			m.recordClosure(ctx, member, saved.revision)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// hasEnded reports whether nothing listens at an API server's URL. APIHealthy may have an answer from before its end.
func hasEnded(ctx context.Context, server string) bool {
	return errors.Is(node.Probe(ctx, server+node.Readyz, nil), syscall.ECONNREFUSED)
}

// position is where a member stands.
type position struct {
	revision int64
	isLast   bool // the only voter
	isAlone  bool // without a learner too, whose API server could still write here
}

func (m Local) save(ctx context.Context, member plan.Etcd) (at position, err error) {
	wait := progress.WaitingOn(ctx, "etcd "+member.Name+": last delta", "the last writes to reach the store")
	defer wait.Done()

	maintainer := m.maintainer(m.cloud, m.reconciler, member, m.settings.Backup)
	for tries, giveUp := 0, time.Now().Add(savedWithin); ; tries++ {
		left, away := m.hasLeft(ctx, member)
		if left {
			return position{}, nil
		}
		if tries == 0 && away != nil {
			giveUp = time.Now().Add(returnsWithin)
		}

		at, err = m.position(ctx, member)
		if at.revision > 0 {
			unsaved := maintainer.MakeUp(ctx, at.revision)
			if at.isLast || unsaved != nil && !errors.Is(unsaved, ErrBehind) {
				giveUp = time.Now().Add(returnsWithin)
			}
			err = cmp.Or(unsaved, err)
		}

		if err == nil || time.Now().After(giveUp) || sleep.About(ctx, sleep.Backoff(tries/5, time.Second/2, 10*time.Second)) != nil {
			return at, err
		}
		wait.Update(err.Error())
	}
}

// position returns an error unless a quorum confirms it. It has the member's revision even then: the others may have ended first.
func (m *Members) position(ctx context.Context, member plan.Etcd) (position, error) {
	client, own, err := m.dialOwn(ctx, member)
	if err != nil {
		return position{}, err
	}
	defer client.Close()

	view, unconfirmed := client.View(ctx) // linearizable, so the member has applied all writes
	health, err := client.Health(ctx, own)
	others := slices.ContainsFunc(view.Members, func(other peers.Member) bool { return other.ID != health.ID && !other.Learner })
	isLast := unconfirmed == nil && !others
	return position{revision: health.Revision, isLast: isLast, isAlone: isLast && len(view.Members) == 1}, cmp.Or(unconfirmed, err)
}

func (m Local) recordClosure(ctx context.Context, member plan.Etcd, revision int64) {
	m.Logger.Info("the store has the cluster's last write", "etcd", member.Name, "revision", revision)
	ctx, cancel := context.WithTimeout(ctx, savedWithin)
	defer cancel()
	if err := m.reconciler.RecordClosure(ctx, member.Name, revision); err != nil {
		m.Logger.Warn("the next master cannot prove that nothing is lost", "etcd", member.Name, "error", err)
	}
}

// reopen withdraws a closure whenever this master serves again, until ctx ends.
func (m *Members) reopen(ctx context.Context, reconciler *etcd.Reconciler, member plan.Etcd) {
	m.WhileInService(ctx, func(ctx context.Context) {
		retry := sleep.Retry{First: node.RetryPause, Last: 10 * time.Minute}
		_ = retry.Do(ctx, func(ctx context.Context) error { // it fails only when ctx ends
			return reconciler.WithdrawClosure(ctx, member.Name)
		})
	})
}

// hasLeft reports whether the lineage is known to have no member on this instance, or only the learner of a single voter. The error is the store's.
func (m Local) hasLeft(ctx context.Context, member plan.Etcd) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, savedWithin)
	defer cancel()
	record, err := m.reconciler.Lineage(ctx, member.Name)
	all, _ := membersAndPeers(record, m.cloud.Instance.ID)
	return err == nil && (all == nil || record.SoleVoterBeside(m.cloud.Instance.ID) != nil), err
}
