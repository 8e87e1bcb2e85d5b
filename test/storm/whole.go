package storm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/test/fake/cloud"
)

const (
	// wholeWithin is how long a cluster may take to become whole after the last fault.
	wholeWithin = 10 * time.Minute
	// wholeFor is how long it must stay so. An agent notices a shutdown or a publication within this time.
	wholeFor = 10 * time.Second
)

// awaitWhole waits until nothing is left of a front. It types the command that each status names, once.
func (s *storm) awaitWhole(ctx context.Context, front Front) error {
	begun, since, told := time.Now(), time.Now(), time.Now()
	retried, rescued := false, false
	check := func(ctx context.Context) error {
		if s.hadWebhook.Load() {
			_ = s.removeWebhook(ctx) // a restore may have brought it back
		}
		err := s.checkNodes(ctx)
		if err == nil && time.Since(since) < wholeFor {
			return errors.New("the nodes have only just settled")
		}
		if err != nil {
			since = time.Now()
			return err
		}

		// The roll-out's status comes first, because a node's report may still warn of a publication that is undone.
		_, err = s.Command(ctx, "rollout", "status", s.store())
		if err == nil {
			_, err = s.Command(ctx, "status", s.store())
		} else if !retried {
			retried = s.retry(ctx, err.Error(), front)
		}
		if err != nil || s.witnesses == nil {
			return err
		}
		return s.checkUsers(ctx, begun)
	}

	return insist(ctx, "a whole cluster", func(ctx context.Context) error {
		err := check(ctx)
		if err != nil && !rescued && time.Since(begun) >= patience {
			rescued = s.rescue(ctx)
		}
		if err != nil && time.Since(told) >= time.Minute {
			told = time.Now()
			s.log("not whole yet: %.900s", err)
		}
		return err
	})
}

// checkNodes returns an error unless all instances are in service and ready, and exactly the masters are members of etcd.
func (s *storm) checkNodes(ctx context.Context) error {
	errs := []error{s.inService(masters), s.inService(minions), s.inService(pool), s.checkDeaths()}
	for _, n := range s.Nodes() {
		now, err := n.Status()
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", n.ID, err))
		case now.State != status.StateReady || slices.ContainsFunc(now.Warnings, isPassing) || slices.ContainsFunc(now.Waits, isTurn):
			errs = append(errs, fmt.Errorf("%s is %s", n.ID, describe(now)))
		}
	}

	lineage, _, err := etcd.ReadLineage(ctx, s.records, "main")
	if err == nil && (lineage.State != etcd.Running || len(lineage.Members) != s.traits.masters()) {
		err = fmt.Errorf("etcd is %s, on %v", lineage.State, lineage.Instances())
	}
	return errors.Join(append(errs, err)...)
}

// describe returns a node's state, with what it waits for and warns of.
func describe(now *status.Status) string {
	parts := []string{strings.TrimSpace(string(now.State) + " " + now.Message)}
	for _, w := range now.Waits {
		parts = append(parts, strings.TrimSuffix(fmt.Sprintf("waits for %s: %s", w.For, w.Last), ": "))
	}
	for _, w := range now.Warnings {
		if w.Reason != reasons.PlanWarning { // about the test's machines
			parts = append(parts, fmt.Sprintf("%s: %s", w.Reason, w.Message))
		}
	}
	return strings.Join(parts, "; ")
}

func isPassing(w status.Warning) bool {
	return w.Reason == reasons.InstanceEnding || w.Reason == reasons.TurnAwaited
}

func isTurn(w status.Pending) bool { return strings.HasPrefix(w.Name, "turn") }

// inService returns an error unless a group has as many running instances in service as it should, and no others.
func (s *storm) inService(name string) error {
	group := s.Cloud.Group(name)
	group.Members = group.Living()
	changes := group.Refreshing || slices.ContainsFunc(group.Members, func(m cloud.Member) bool { return m.State != "InService" })
	if changes || len(group.Members) != group.Desired || len(s.running(name)) != group.Desired {
		return fmt.Errorf("the group %s wants %d, and has %v", name, group.Desired, group.Members)
	}
	return nil
}

func (s *storm) checkUsers(ctx context.Context, since time.Time) error {
	if s.Real {
		if err := s.NodesReady(ctx, len(s.Nodes())); err != nil {
			return err
		}
	}
	return s.witnesses.Content(since)
}
