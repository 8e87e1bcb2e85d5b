package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// historyKept is how many revisions the first compaction keeps, for watches that lag slightly.
	historyKept = 1000
	// usable is the fraction of the quota below which the alarm is cleared.
	usable = 0.8
	// worthwhile is the fraction of a file that must be free pages before a member above usable is defragmented. Deleted keys also
	// leave pages half empty, which count as in use, so it may gain more than that. With less, each expired event would block a member.
	worthwhile = 0.05
)

// Space is the result of FreeSpace.
type Space struct {
	Alarmed      bool // there was a NOSPACE alarm
	Disarmed     bool
	Compacted    int64          // to this revision
	Defragmented []Defragmented // in order
	Advice       string         // what the operator must do; empty when Disarmed or nothing was wrong
}

// Compact is the part of FreeSpace that blocks no member, so it needs no lock. FreeSpace can only help if the result is Alarmed and has
// no Advice.
//
// The Kubernetes API server compacts every five minutes, but not during a NOSPACE alarm: it first writes the revision to etcd, and that
// write is rejected. The history therefore stays until another client compacts.
func (c *Client) Compact(ctx context.Context) (Space, error) {
	var s Space
	all, err := c.Alarms(ctx)
	if err != nil {
		return s, err
	}
	for _, a := range all {
		if a.Kind == Corrupt {
			s.Advice = a.Remedy
			return s, nil
		}
		s.Alarmed = s.Alarmed || a.Kind == NoSpace
	}
	if !s.Alarmed {
		return s, nil
	}

	s.Compacted, err = c.compact(ctx, historyKept)
	if err == nil && slices.ContainsFunc(c.healths(ctx), func(h Health) bool { return h.overfull(usable) }) {
		s.Compacted, err = c.compact(ctx, 0) // lagging watches will have to restart
	}
	if err != nil {
		return s, fmt.Errorf("free space: compact: %w", err)
	}

	view, err := c.View(ctx)
	if err != nil {
		return s, fmt.Errorf("free space: %w", err)
	}
	healths := c.healths(ctx)
	if len(healths) < len(view.Members) || slices.ContainsFunc(healths, Health.staysFull) {
		s.Advice = advise(Full(view, healths, usable))
	}
	return s, nil
}

// staysFull reports whether live keys fill the member, so that a defragmentation would not help.
func (h Health) staysFull() bool {
	return h.overfull(usable) && float64(h.DBSize-h.DBInUse) < worthwhile*float64(h.DBSize)
}

func advise(full []string) string {
	return strings.Join(full, "; ") + ": delete what is not needed, or raise etcd.quotaBytes on all masters"
}

// FreeSpace resolves a NOSPACE alarm that is caused by history and free pages. It compacts, defragments one member at a time, and clears
// the alarm if every member is then comfortably below its quota. If live keys fill the database, nothing is defragmented, the alarm
// stays, and Advice explains why.
//
// Callers must follow the same rules as for Defragment.
func (c *Client) FreeSpace(ctx context.Context) (Space, error) {
	s, err := c.Compact(ctx)
	if err != nil || !s.Alarmed || s.Advice != "" {
		return s, err
	}
	if err := c.free(ctx, &s); err != nil {
		return s, fmt.Errorf("free space: %w", err)
	}
	view, err := c.View(ctx)
	if err != nil {
		return s, fmt.Errorf("free space: %w", err)
	}
	full := Full(view, c.healths(ctx), usable)
	if len(full) == 0 {
		if err := c.disarm(ctx); err != nil {
			return s, fmt.Errorf("free space: disarm the alarm: %w", err)
		}
		s.Disarmed = true
		return s, nil
	}
	s.Advice = advise(full)
	return s, nil
}

// free defragments every member, unless a larger quota has already made room.
func (c *Client) free(ctx context.Context, s *Space) error {
	isLarge := func(h Health) bool { return h.Quota >= 0 && float64(h.DBSize) >= usable*float64(h.Quota) }
	if !slices.ContainsFunc(c.healths(ctx), isLarge) {
		return nil
	}

	began, last := time.Now(), map[string]time.Time{}
	policy := DefragPolicy{Spare: -1, Share: 1e-9, Every: 1000 * time.Hour, Stall: true}
	for {
		done, err := c.Defragment(ctx, policy, last)
		if err != nil {
			return err
		}
		if done.Name == "" {
			c.logger.Info("no more members to defragment", "why", done.Why)
			return nil
		}
		last[done.Name] = began
		s.Defragmented = append(s.Defragmented, done)
	}
}

// compact discards all but the last margin revisions, and waits until every voter has physically removed them.
func (c *Client) compact(ctx context.Context, margin int64) (int64, error) {
	all := c.healths(ctx)
	size := int64(0)
	for _, h := range all {
		size = max(size, h.DBSize)
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second+time.Duration(size/slowest)*time.Second)
	defer cancel()
	current, err := c.revision(ctx)
	if err != nil {
		return 0, err
	}
	to := current - margin
	if to < 1 {
		return 0, nil
	}
	// bbolt counts a page as free only some commits after its release, and almost nothing commits during the alarm. Each further
	// compaction forces a commit.
	for _, at := range []int64{max(to-1, 1), to, to, to} {
		for _, h := range all {
			if h.Learner { // a learner compacts asynchronously
				continue
			}
			// This waits for the member's disk, even if the revision is already compacted.
			_, err := c.member(h).client.Compact(ctx, at, clientv3.WithCompactPhysical())
			if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
				return 0, fmt.Errorf("%s: %w", h.Name, err)
			}
		}
	}
	return to, nil
}

// Full describes the members that do not respond, use more than share of their quota, or still need defragmentation. It is pure.
func Full(view View, all []Health, share float64) []string {
	var full []string
	for _, m := range view.Members {
		at := slices.IndexFunc(all, func(h Health) bool { return h.ID == m.ID })
		if at < 0 {
			full = append(full, fmt.Sprintf("%s (%x) does not answer", m.Name, m.ID))
			continue
		}
		switch h := all[at]; {
		case h.Quota < 0: // no quota
		case h.overfull(share):
			full = append(full, fmt.Sprintf("%s uses %d of %d bytes", h.Name, h.DBInUse, h.Quota))
		case h.DBSize >= h.Quota: // the quota counts the file, not what is in use
			full = append(full, fmt.Sprintf("%s is not defragmented: %d of %d bytes", h.Name, h.DBSize, h.Quota))
		}
	}
	return full
}

func (h Health) overfull(share float64) bool {
	return h.Quota >= 0 && float64(h.DBInUse) >= share*float64(h.Quota)
}
