package maintenance

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/internal/sleep"
)

// defragmentations reclaims the space of deleted keys in this node's member, until ctx ends. peers.DefragPolicy defines when that is due.
// Each node does its own member, because its API server has to step aside meanwhile.
func (c *Maintainer) defragmentations(ctx context.Context) {
	last := map[string]time.Time{}
	for failures := 0; sleep.About(ctx, sleep.Backoff(failures, c.tuning.housekeeping, 64*c.tuning.housekeeping)) == nil; {
		err := c.defragmentIfDue(ctx, last)
		if err == nil || ctx.Err() != nil {
			failures = 0
			continue
		}

		failures++
		c.Logger.Warn("housekeeping of etcd", "etcd", c.Member.Name, "what", "defragmentation", "error", err)
	}
}

func (c *Maintainer) defragmentIfDue(ctx context.Context, last map[string]time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, disruptionTimeout)
	defer cancel()
	record, _, _ := c.Reconciler.RecentLineage(ctx, c.Member.Name, c.tuning.housekeeping) // the watch reports a store that is away
	if record == nil || record.State != etcd.Running {
		return nil
	}
	mine := c.mine(record)
	if mine == nil || record.HasForeign() { // the other tool does not heed the restart lock
		return nil
	}

	members, err := c.Dial(ctx, endpoints(record))
	if err != nil {
		return err
	}
	defer members.Close()
	policy := peers.DefragPolicy{Only: mine.Name, Spare: c.tuning.spare}
	stepsAside := len(record.Members) >= 3 && c.StepAside != nil // fewer cannot write meanwhile, and a restart would prolong that
	isDue := func() bool {
		step, err := members.DueDefrag(ctx, policy, last)
		return err == nil && step.Member.Name != "" && (!stepsAside || c.OthersServe(ctx))
	}
	if !isDue() {
		return nil
	}

	done, err := c.lock(ctx)
	if err != nil {
		return nil //nolint:nilerr // another node has its turn
	}
	if isDue() {
		err = c.defragment(ctx, members, policy, last, stepsAside)
	}
	return errors.Join(err, done(ctx, nil)) // also after a failure, the next node waits until this one serves
}

func (c *Maintainer) defragment(ctx context.Context, members *peers.Client, p peers.DefragPolicy, last map[string]time.Time, aside bool) error {
	if aside {
		defer c.StepAside(ctx)()
	}

	done, err := members.Defragment(ctx, p, last)
	if done.Name == "" && err == nil {
		return errors.New(done.Why)
	}
	last[done.Name] = time.Now()
	return err
}

// lock waits for the restart lock.
func (c *Maintainer) lock(ctx context.Context) (done func(context.Context, error) error, err error) {
	if c.AcquireRestartLock == nil {
		return func(context.Context, error) error { return nil }, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, c.tuning.lockWait, errors.New("another node holds the restart lock"))
	defer cancel()
	return c.AcquireRestartLock(ctx)
}
