package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd/peers"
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
