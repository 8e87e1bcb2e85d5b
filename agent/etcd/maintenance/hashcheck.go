package maintenance

import (
	"context"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// comparisons periodically compares the members' data hashes.
func (t *leaderTerm) comparisons(ctx context.Context) {
	for wait := min(t.tuning.housekeeping, t.tuning.compare); sleep.About(ctx, wait) == nil; wait = min(compareSoon, t.tuning.compare) {
		if time.Since(t.history.compared) < t.tuning.compare {
			continue
		}
		if err := t.compare(ctx); err != nil && ctx.Err() == nil {
			t.Logger.Warn("housekeeping of etcd", "etcd", t.Member.Name, "what", "comparison", "error", err)
			if t.history.equal == "" {
				t.updateStatus(func(s *status.Etcd) { s.Equal = "not compared: " + err.Error() })
			}
		}
	}
}

func (t *leaderTerm) compare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, compareLimit)
	defer cancel()
	record, err := t.Reconciler.Lineage(ctx, t.Member.Name)
	if err != nil || !t.isCurrent(record) || len(endpoints(record)) < 2 {
		return err
	}
	members, err := t.dialAll(ctx, endpoints(record))
	if err != nil {
		return err
	}
	defer members.Close()
	result, err := members.CompareHashes(ctx)
	if err != nil {
		return err
	}
	text := string(result.Outcome)
	switch result.Outcome {
	case peers.Equal:
		t.history.compared = time.Now()
	case peers.Differs:
		t.history.compared = time.Now()
		text = fmt.Sprintf("differs: %s (%s)", strings.Join(result.Minority, ", "), result.Why)
		t.Logger.Error("etcd's members hold different data", "etcd", t.Member.Name, "minority", result.Minority, "why", result.Why)
	case peers.NotComparable: // retry soon
		text += ": " + result.Why
	}
	t.history.equal = text
	t.updateStatus(func(s *status.Etcd) { s.Equal, s.Compared = text, time.Now() })
	return nil
}
