package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

// space clears a NOSPACE alarm if it can, and records the remaining alarms.
func (u *upkeep) space(ctx context.Context) error {
	all, err := u.members.Alarms(ctx)
	if err != nil {
		return err
	}
	var came peers.Space
	if slices.ContainsFunc(all, func(a peers.Alarm) bool { return a.Kind == peers.NoSpace }) {
		err = u.withRestartLock(ctx, func(ctx context.Context) (err error) {
			came, err = u.members.FreeSpace(ctx)
			return err
		})
	}
	if came.Disarmed {
		u.Logger.Warn("etcd was full: compacted and defragmented", "etcd", u.Member.Name, "compacted", came.Compacted)
		all = slices.DeleteFunc(all, func(a peers.Alarm) bool { return a.Kind == peers.NoSpace })
	}
	u.alarms = nil
	for _, a := range all {
		text := strings.TrimSpace(a.Kind + " " + a.Name + " " + a.Remedy)
		if a.Kind == peers.NoSpace && came.Advice != "" {
			text += ": " + came.Advice
		}
		u.alarms = append(u.alarms, text)
	}
	return err
}

// defragment reclaims the space of deleted keys, one member at a time.
func (u *upkeep) defragment(ctx context.Context) error {
	if time.Since(u.asked) < defragEvery {
		return nil
	}
	u.asked = time.Now()
	if step, err := u.members.DueDefrag(ctx, peers.DefragPolicy{}, u.kept.defragmented); err != nil || step.Member.Name == "" {
		return err // do not take the restart lock if there is nothing to do
	}
	return u.withRestartLock(ctx, func(ctx context.Context) error {
		done, err := u.members.Defragment(ctx, peers.DefragPolicy{}, u.kept.defragmented)
		if done.Name != "" {
			u.kept.defragmented[done.Name] = time.Now()
			u.asked = time.Time{} // check the next member in the next round
			u.Logger.Info("defragmented", "etcd", u.Member.Name, "member", done.Name)
		}
		return err
	})
}

// withRestartLock runs a disruptive operation while holding the restart lock. A leader transfers leadership before it is defragmented,
// which ends its term, so the operation outlives the term and keeps the lock until it is done.
func (u *upkeep) withRestartLock(ctx context.Context, do func(context.Context) error) error {
	done := func(context.Context, error) error { return nil }
	if u.AcquireRestartLock != nil {
		waiting, cancel := context.WithTimeoutCause(ctx, u.pace.lockWait, errors.New("another node holds the restart lock"))
		defer cancel()
		var err error
		if done, err = u.AcquireRestartLock(waiting); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeoutCause(u.life, disruptionTimeout, fmt.Errorf("not done within %s", disruptionTimeout))
	defer cancel()
	err := do(ctx)
	return errors.Join(err, done(ctx, err))
}

// comparisons periodically compares the members' data hashes.
func (t *term) comparisons(ctx context.Context) {
	for wait := min(t.pace.upkeep, t.pace.compare); sleep.For(ctx, wait) == nil; wait = min(compareSoon, t.pace.compare) {
		if time.Since(t.kept.compared) < t.pace.compare {
			continue
		}
		if err := t.compare(ctx); err != nil && ctx.Err() == nil {
			t.Logger.Warn("upkeep of etcd", "etcd", t.Member.Name, "what", "comparison", "error", err)
			if t.kept.equal == "" {
				t.updateStatus(func(s *status.Etcd) { s.Equal = "not compared: " + err.Error() })
			}
		}
	}
}

func (t *term) compare(ctx context.Context) error {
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
		t.kept.compared = time.Now()
	case peers.Differs:
		t.kept.compared = time.Now()
		text = fmt.Sprintf("differs: %s (%s)", strings.Join(result.Minority, ", "), result.Why)
		t.Logger.Error("etcd's members hold different data", "etcd", t.Member.Name, "minority", result.Minority, "why", result.Why)
	case peers.NotComparable: // retry soon
		text += ": " + result.Why
	}
	t.kept.equal = text
	t.updateStatus(func(s *status.Etcd) { s.Equal, s.Compared = text, time.Now() })
	return nil
}
