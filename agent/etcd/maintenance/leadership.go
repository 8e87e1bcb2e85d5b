package maintenance

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// leaderTerm is a period in which this node's member is the leader, within one generation. Other members may join and leave.
type leaderTerm struct {
	*Maintainer
	record  *etcd.Lineage // as of the start of the term
	mine    etcd.Member
	self    peers.Endpoint
	client  *peers.Client // to this node's member alone
	cluster uint64        // etcd's cluster ID
	cancel  context.CancelFunc

	mu        sync.Mutex // held while checking the lineage
	fenced    error      // the result of the last check
	checkedAt time.Time
}

const (
	termLimit         = 6 * time.Hour // a new term reloads the certificates
	silentLimit       = 5             // consecutive failed health checks that end the term
	fenceFor          = 2 * time.Second
	fenceLimit        = 10 * time.Second
	fenceRetryTimeout = 5 * time.Minute
)

// run runs the maintenance tasks until the member loses leadership or the lineage changes, and waits for them. A disruptive operation
// in progress continues until it is done or life ends.
func (t *leaderTerm) run(life context.Context) error {
	t.Logger.Info("this node's member is the leader: starting cluster maintenance", "etcd", t.Member.Name, "generation", t.record.Generation)
	group, ctx := errgroup.WithContext(life)
	ctx, t.cancel = context.WithCancel(ctx)
	defer t.cancel()
	t.begin()
	group.Go(func() error { return t.awaitEnd(ctx) })
	group.Go(func() error { t.housekeeping(ctx, life); return nil })
	group.Go(func() error { t.comparisons(ctx); return nil })
	if !t.Config.Disabled {
		group.Go(func() error { t.backups(ctx); return nil })
		group.Go(func() error { t.segments(ctx); return nil })
		group.Go(func() error { t.drills(ctx); return nil })
	}
	if err := group.Wait(); !errors.Is(err, errOver) {
		return err
	}
	return nil
}

// begin records in the status that this node maintains the cluster, and the backup intervals to expect.
func (t *leaderTerm) begin() {
	t.updateStatus(func(e *status.Etcd) {
		e.Leads, e.Equal, e.Compared = true, t.history.equal, t.history.compared
		if t.Config.Disabled {
			return
		}
		e.Backup = &status.EtcdBackup{Interval: t.Config.Interval.Seconds()}
		if !t.Config.NoDeltas {
			e.Delta = &status.EtcdDelta{Interval: t.Config.Deltas.Seconds()}
		}
	})
}

// errOver ends a term.
var errOver = errors.New("the term is over")

// awaitEnd returns when the term is over. That includes the member being unresponsive for a while.
func (t *leaderTerm) awaitEnd(ctx context.Context) error {
	end := time.Now().Add(termLimit)
	for silent := 0; time.Now().Before(end) && sleep.For(ctx, t.tuning.poll) == nil; {
		health, err := t.client.Health(ctx, t.self)
		switch {
		case err == nil && (!health.IsLeader || health.ClusterID != t.cluster):
			return errOver
		case err == nil:
			silent = 0
		default:
			if silent++; silent >= silentLimit {
				return errOver
			}
		}
		if errors.Is(t.fence(ctx), delta.ErrFenced) {
			return errOver
		}
	}
	return errOver
}

// isCurrent reports whether the record still has the term's lineage and generation, with this node's member unchanged.
func (t *leaderTerm) isCurrent(record *etcd.Lineage) bool {
	if record == nil || record.UID != t.record.UID || record.Generation != t.record.Generation || record.State != etcd.Running {
		return false
	}
	mine := t.Maintainer.mine(record)
	return mine != nil && mine.Name == t.mine.Name && mine.Endpoint() == t.self
}

// fence returns delta.ErrFenced and ends the term once the lineage has moved on without this member, because later writes would belong
// to another generation. The result is cached for two seconds. Any other error means that the state is unknown.
func (t *leaderTerm) fence(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.fenced != nil || !t.checkedAt.IsZero() && time.Since(t.checkedAt) < fenceFor {
		return t.fenced
	}
	limited, cancel := context.WithTimeout(ctx, fenceLimit)
	defer cancel()
	record, began, err := t.Reconciler.RecentLineage(limited, t.Member.Name, fenceFor)
	if err != nil {
		return fmt.Errorf("cannot check whether the lineage is still current: %w", err)
	}
	t.checkedAt = began
	if !t.isCurrent(record) {
		t.fenced = delta.ErrFenced
		t.cancel()
	}
	return t.fenced
}

// fenceWithRetry is like fence, but retries for a while if the state is unknown. It is for callers that would lose a lot of work.
func (t *leaderTerm) fenceWithRetry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fenceRetryTimeout)
	defer cancel()
	unknown := func(err error) bool { return !errors.Is(err, delta.ErrFenced) }
	return sleep.Retry{First: t.tuning.retry, Last: maxRetryDelay, If: unknown}.Do(ctx, t.fence)
}
