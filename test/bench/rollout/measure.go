package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/test/bench"
)

const (
	firstTurnTarget = 15 * time.Second
	stableTarget    = 15 * time.Minute
)

// result is what one roll-out has cost, from the publication until it is stable.
type result struct {
	scenario
	firstTurn, mastersDone, stable time.Duration

	longestDecision time.Duration
	mostTurns       int
	largestRecord   int64 // bytes
	recordWrites    int64

	masterRequests, minionRequests int64 // to the store
	posts                          int64 // reports that minions wrote there
	patches                        int64 // of Nodes
}

// isStable reports whether all nodes run the record's candidate.
func isStable(r record.Record, minions int) bool {
	master, minion := r.Roles["master"], r.Roles["minion"]
	return master.State == record.Stable && minion.State == record.Stable && master.Done+minion.Done == masterCount+minions
}

// next waits for any master's next decision.
func (c *cluster) next(ctx context.Context) (outcome, error) {
	select {
	case <-ctx.Done():
		return outcome{}, context.Cause(ctx)
	case d := <-c.decided:
		return d, d.err
	}
}

// publish waits until the cluster has rested for a minute. It publishes just after the leader has looked, which is the worst moment.
func (c *cluster) publish(ctx context.Context) error {
	for busy := time.Now(); time.Since(busy) < time.Minute; {
		d, err := c.next(ctx)
		if err != nil {
			return fmt.Errorf("before the publication: %w", err)
		}
		stable := isStable(d.Record, c.minions)
		c.resting.Store(stable)
		if !stable {
			busy = time.Now()
		}
	}

	c.ofMasters.reset()
	c.ofMinions.reset()
	c.patches.Store(0)
	return write(ctx, &c.records, manifestKey, after)
}

// watch follows the roll-out to its end, and begins the outage when that is due.
func (c *cluster) watch(ctx context.Context) (result, error) {
	r, published := result{scenario: c.scenario}, time.Now()
	reach := func(at *time.Duration, reached bool) {
		if reached && *at == 0 {
			*at = time.Since(published)
		}
	}

	for outageAhead := c.outage > 0; r.stable == 0; {
		d, err := c.next(ctx)
		if err != nil {
			return r, err
		}

		master, minion := d.Roles["master"], d.Roles["minion"]
		turns := len(master.Turns) + len(minion.Turns)
		reach(&r.firstTurn, turns > 0)
		reach(&r.mastersDone, master.Stable == after.Short())
		reach(&r.stable, minion.Stable == after.Short() && isStable(d.Record, c.minions))
		r.mostTurns, r.longestDecision = max(r.mostTurns, turns), max(r.longestDecision, d.took)
		r.largestRecord = max(r.largestRecord, c.ofMasters.recordSize.Load())

		if outageAhead && turns > 0 && 100*minion.Done >= c.outageAt*c.minions {
			outageAhead = false
			c.beginOutage()
		}
	}

	r.masterRequests, r.recordWrites = c.ofMasters.requests.Load(), c.ofMasters.recordWrites.Load()
	r.minionRequests, r.posts, r.patches = c.ofMinions.requests.Load(), c.ofMinions.writes.Load(), c.patches.Load()
	return r, nil
}

func (r result) print() {
	minions := float64(r.minions)
	bench.Print(r.name+"_first_turn", r.firstTurn.Seconds(), "s")
	bench.Print(r.name+"_masters_done", r.mastersDone.Seconds(), "s")
	bench.Print(r.name+"_all_stable", r.stable.Minutes(), "min")
	bench.Print(r.name+"_most_turns_at_once", float64(r.mostTurns), "nodes")
	bench.Print(r.name+"_longest_decision", r.longestDecision.Seconds(), "s")
	bench.Print(r.name+"_largest_record", float64(r.largestRecord)/1024, "KiB")
	bench.Print(r.name+"_record_writes", float64(r.recordWrites), "requests")
	bench.Print(r.name+"_store_requests_of_masters", float64(r.masterRequests), "requests")
	bench.Print(r.name+"_store_requests_per_minion", float64(r.minionRequests)/minions, "requests")
	bench.Print(r.name+"_reports_through_store", float64(r.posts), "requests")
	bench.Print(r.name+"_patches_per_minion", float64(r.patches)/minions, "requests")
}

func (r result) check() (err error) {
	if r.firstTurn > firstTurnTarget {
		err = fmt.Errorf("the first turn began after %s, and the target is %s", r.firstTurn, firstTurnTarget)
	}
	if r.stable > stableTarget {
		err = errors.Join(err, fmt.Errorf("all nodes were stable after %s, and the target is %s", r.stable, stableTarget))
	}
	return err
}
