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
func (h *housekeeping) space(ctx context.Context) error {
	all, err := h.members.Alarms(ctx)
	if err != nil {
		return err
	}
	var result peers.Space
	if slices.ContainsFunc(all, func(a peers.Alarm) bool { return a.Kind == peers.NoSpace }) {
		err = h.withRestartLock(ctx, func(ctx context.Context) (err error) {
			result, err = h.members.FreeSpace(ctx)
			return err
		})
	}
	if result.Disarmed {
		h.Logger.Warn("etcd was full: compacted and defragmented", "etcd", h.Member.Name, "compacted", result.Compacted)
		all = slices.DeleteFunc(all, func(a peers.Alarm) bool { return a.Kind == peers.NoSpace })
	}
	h.alarms = nil
	for _, a := range all {
		text := strings.TrimSpace(a.Kind + " " + a.Name + " " + a.Remedy)
		if a.Kind == peers.NoSpace && result.Advice != "" {
			text += ": " + result.Advice
		}
		h.alarms = append(h.alarms, text)
	}
	return err
}

// defragment reclaims the space of deleted keys, one member at a time. peers.DefragPolicy defines when that is due.
func (h *housekeeping) defragment(ctx context.Context) error {
	if h.moving || time.Since(h.defragChecked) < defragEvery { // a foreign member's API server would not be warned
		return nil
	}
	h.defragChecked = time.Now()
	if step, err := h.members.DueDefrag(ctx, peers.DefragPolicy{}, h.history.defragmented); err != nil || step.Member.Name == "" {
		return err // do not take the restart lock if there is nothing to do
	}
	return h.withRestartLock(ctx, func(ctx context.Context) error {
		done, err := h.members.Defragment(ctx, peers.DefragPolicy{}, h.history.defragmented)
		if done.Name != "" {
			h.history.defragmented[done.Name] = time.Now()
			h.defragChecked = time.Time{} // check the next member in the next round
			h.Logger.Info("defragmented", "etcd", h.Member.Name, "member", done.Name)
		}
		return err
	})
}

// withRestartLock runs a disruptive operation while holding the restart lock. A leader transfers leadership before it is defragmented,
// which ends its term, so the operation outlives the term and keeps the lock until it is done.
func (h *housekeeping) withRestartLock(ctx context.Context, do func(context.Context) error) error {
	done := func(context.Context, error) error { return nil }
	if h.AcquireRestartLock != nil {
		waiting, cancel := context.WithTimeoutCause(ctx, h.tuning.lockWait, errors.New("another node holds the restart lock"))
		defer cancel()
		var err error
		if done, err = h.AcquireRestartLock(waiting); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeoutCause(h.life, disruptionTimeout, fmt.Errorf("not done within %s", disruptionTimeout))
	defer cancel()
	err := do(ctx)
	return errors.Join(err, done(ctx, err))
}
