package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	// version is the record's format version. An agent that finds a newer version replaces nothing.
	version = 1
	// slotTTL is how long an instance keeps its slot if its group does not replace it.
	slotTTL = time.Hour
	// A pool gets at most perDay times its concurrent budget of replacements within the window. Beyond that, new machines are not helping.
	window = 24 * time.Hour
	perDay = 3
	// apart is the least time between two replacements for the same check, in the whole cluster. The failures may have one cause, and the
	// disks may hold all replicas of some data. Less gives an operator less time to step in. More delays the repair of unrelated failures.
	apart = 10 * time.Minute

	// controlPlane names the masters' pool. A master does not wait for other replacements, because package proof protects its disk.
	controlPlane = "the control plane"
)

// record is the content of storekey.Replacements.
type record struct {
	Version int    `json:"version"`
	Slots   []slot `json:"places"` // of the last day
}

// slot is the share of the budget used by an instance that was, or is about to be, marked unhealthy.
type slot struct {
	Instance string    `json:"instance"`
	Pool     string    `json:"pool"`
	Check    string    `json:"check"`
	Taken    time.Time `json:"taken"`
}

// pool is a set of instances that share a budget: an Auto Scaling group, or all masters.
type pool struct {
	name           string
	size           int      // the desired number of instances
	maxUnavailable int      // how many may be unavailable at once
	listed         []string // existing instances, in any state
	unavailable    []string // unavailable instances, other than the requester
}

// refusal explains why an instance is not replaced now. The text is stable while the cause lasts.
type refusal string

func (r refusal) Error() string { return string(r) }

// checkBudget returns a refusal if the pool cannot lose another instance, given the slots in use.
func (p pool) checkBudget(slots []slot, instance string, now time.Time) error {
	unavailable, today := slices.Clone(p.unavailable), 0
	for _, o := range slots {
		if o.Pool != p.name || o.Instance == instance {
			continue
		}
		today++
		// An instance that is no longer listed counts as missing until its replacement is in service.
		if slices.Contains(p.listed, o.Instance) && !slices.Contains(unavailable, o.Instance) && now.Sub(o.Taken) < slotTTL {
			unavailable = append(unavailable, o.Instance)
		}
	}
	missing := max(0, p.size-len(p.listed))
	switch {
	case p.maxUnavailable == 0:
		return refusal(p.name + " cannot spare any instance")
	case len(unavailable)+missing < p.maxUnavailable && today < perDay*p.maxUnavailable:
		return nil
	case len(unavailable)+missing < p.maxUnavailable:
		return refusal(fmt.Sprintf("%d instances of %s were replaced within a day, so new machines are not helping", today, p.name))
	case len(unavailable) > 0:
		return refusal(fmt.Sprintf("%s can spare %d at once, and %s does not serve", p.name, p.maxUnavailable, unavailable[0]))
	}
	return refusal(fmt.Sprintf("%s can spare %d at once, and has fewer instances than it should", p.name, p.maxUnavailable))
}

// checkApart returns a refusal if another instance of any pool has just been replaced for the same check.
func (p pool) checkApart(slots []slot, instance, check string, now time.Time) error {
	if p.name == controlPlane {
		return nil
	}
	for _, o := range slots {
		if o.Instance != instance && o.Check == check && now.Sub(o.Taken) < apart {
			return refusal(fmt.Sprintf("%s was just replaced for the same failure, so the next instance waits until %s",
				o.Instance, clock(o.Taken.Add(apart))))
		}
	}
	return nil
}

// reserveSlot reserves a slot for an instance if the budget allows. When two masters race, the second write conflicts. The second master
// then decides again, and sees the first master's slot.
func (p pool) reserveSlot(ctx context.Context, records store.Records, instance, check string) error {
	return store.Change(ctx, records, storekey.Replacements, func(data []byte) ([]byte, error) {
		r := record{Version: version}
		if len(data) > 0 && json.Unmarshal(data, &r) != nil {
			return nil, refusal("the store's " + storekey.Replacements + " is damaged: delete it")
		}
		if r.Version > version {
			return nil, refusal("a newer agent keeps the store's " + storekey.Replacements)
		}
		now := time.Now().UTC().Truncate(time.Second)
		r.Slots = slices.DeleteFunc(r.Slots, func(o slot) bool { return now.Sub(o.Taken) > window })
		if err := cmp.Or(p.checkBudget(r.Slots, instance, now), p.checkApart(r.Slots, instance, check, now)); err != nil {
			return nil, err
		}

		has := func(o slot) bool { return o.Instance == instance }
		if i := slices.IndexFunc(r.Slots, has); i >= 0 && now.Sub(r.Slots[i].Taken) < slotTTL {
			return nil, nil // SetInstanceHealth failed or has not taken effect yet
		}
		r.Slots = slices.DeleteFunc(r.Slots, has)
		r.Slots = append(r.Slots, slot{Instance: instance, Pool: p.name, Check: check, Taken: now})
		text, err := json.MarshalIndent(r, "", "  ")
		return append(text, '\n'), err
	})
}
