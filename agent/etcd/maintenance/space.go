package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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
		result, err = h.members.Compact(ctx)
	}
	if err == nil && result.Alarmed && result.Advice == "" {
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

// withRestartLock runs a disruptive operation while holding the restart lock. A leader transfers leadership before it is defragmented,
// which ends its term, so the operation outlives the term and keeps the lock until it is done.
func (h *housekeeping) withRestartLock(ctx context.Context, do func(context.Context) error) error {
	done, err := h.lock(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(h.life, disruptionTimeout, fmt.Errorf("not done within %s", disruptionTimeout))
	defer cancel()
	err = do(ctx)
	return errors.Join(err, done(ctx, err))
}
