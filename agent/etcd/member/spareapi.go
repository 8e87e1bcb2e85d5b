package member

import (
	"context"
	"errors"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/etcd"
	"rekindle/agent/plan"
)

// eventsOf returns the plan's member of the etcd for events, if main has one here too.
func eventsOf(want *plan.Plan) (events, main plan.Etcd, hasBoth bool) {
	at := slices.IndexFunc(want.Etcd, func(m plan.Etcd) bool { return m.Name == etcd.Events })
	if at < 0 || len(want.Etcd) != 2 {
		return events, main, false
	}
	return want.Etcd[at], want.Etcd[1-at], true
}

// spared returns a plan whose API server keeps events in main, or nil if it does not need this member. The member stays in the plan.
func spared(want *plan.Plan, events plan.Etcd) *plan.Plan {
	without := *want
	without.Files = slices.Clone(want.Files)
	if without.KeepEventsInMain(events) != nil || slices.EqualFunc(without.Files, want.Files, sameContent) {
		return nil
	}

	without.Units = slices.Clone(want.Units)
	for i, unit := range without.Units {
		if unit.Name == events.Unit { // it is down already, and the lock would make the master step aside for each attempt
			without.Units[i].Exclusive = false
		}
	}
	return &without
}

func sameContent(a, b plan.File) bool { return a.Content == b.Content }

// IsSpared reports whether the machine's API server does without the member of events that the plan gives it.
func IsSpared(machine apply.Host, want *plan.Plan) bool {
	events, _, hasBoth := eventsOf(want)
	if !hasBoth {
		return false
	}
	manifest, err := machine.Read(plan.APIServerManifest)
	return err == nil && !strings.Contains(string(manifest), "/events#") && spared(want, events) != nil
}

// staysSpared returns the plan to apply: an API server that does without events goes on so until their member is healthy.
func staysSpared(ctx context.Context, machine apply.Host, want *plan.Plan) *plan.Plan {
	events, _, _ := eventsOf(want)
	if IsSpared(machine, want) && etcd.Healthy(ctx, events) != nil {
		return spared(want, events)
	}
	return want
}

// SpareAPI lets the API server do without a member of events that was started and does not work, if main does. Apply ends that once
// the member is healthy. It leaves errors to the next apply.
func (d Preparer) SpareAPI(ctx context.Context, engine *apply.Engine, want *plan.Plan) {
	events, main, hasBoth := eventsOf(want)
	if !hasBoth || etcd.Healthy(ctx, main) != nil || etcd.Healthy(ctx, events) == nil {
		return
	}
	without := spared(want, events)
	if without == nil || IsSpared(engine.Host, want) {
		return
	}

	d.Logger.Warn("the API server keeps events in main, because their etcd does not work", "etcd", events.Name)
	defer func(was apply.RestartLock) { engine.RestartLock = was }(engine.RestartLock)
	engine.RestartLock = onlyAPIServer{}
	limited, cancel := context.WithTimeout(ctx, mainWaitsFor) // the files come first, and the member's unit may never start
	defer cancel()

	_, err := d.Confirm(limited, main) // before the API server writes to it
	if err == nil {
		_, err = d.Apply(limited, engine, without)
	}
	if err != nil && !errors.Is(err, apply.ErrNoRestartLock) {
		d.Logger.Info("the apply without events has not ended", "error", err)
	}
}

// ConfirmSparing is Confirm. If a member of events takes longer than mainWaitsFor, the API server does without it meanwhile.
func (d Preparer) ConfirmSparing(ctx context.Context, engine *apply.Engine, want *plan.Plan, member plan.Etcd) (bool, error) {
	if member.Name != etcd.Events {
		return d.Confirm(ctx, member)
	}

	limited, cancel := context.WithTimeout(ctx, mainWaitsFor)
	defer cancel()
	changed, err := d.Confirm(limited, member)
	if err == nil || limited.Err() == nil || ctx.Err() != nil {
		return changed, err
	}

	d.SpareAPI(ctx, engine, want)
	more, err := d.Confirm(ctx, member)
	return changed || more, err
}
