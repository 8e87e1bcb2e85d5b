package overview

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/health/bulletin"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
	"rekindle/operator/rollout/admin"
)

// AddonPatience is how long a wait lets an add-on fail, as long as Helm waits. Its webhook or its CRD may still be on its way.
const AddonPatience = 5 * time.Minute

// addAddons makes a problem of add-ons that fail or are suspended: the cluster does not run what is published.
func (o *Overview) addAddons(r Records) {
	for _, m := range o.Masters {
		if !m.reports() {
			continue
		}
		if slices.ContainsFunc(m.Warnings, func(w status.Warning) bool { return w.Reason == reasons.AddonFailed }) {
			o.problem("an add-on is not applied: %s warns of %s", m.Instance, reasons.AddonFailed)
		}

		for _, a := range r.Servers[m.Instance].Status.Addons {
			if a.State == status.AddonSuspended && !slices.Contains(o.Problems, a.Note) {
				o.problem("%s", a.Note)
			}
		}
	}
}

// AddonWatch extends a roll-out to its add-ons.
type AddonWatch struct {
	Patience time.Duration
	failing  time.Time // since when
}

// Judge makes a roll-out that is done pending or failed, unless a master has applied the newest publication's add-ons.
func (w *AddonWatch) Judge(ctx context.Context, state admin.State, s *admin.Summary) error {
	if s.Result != admin.Done {
		w.failing = time.Time{}
		return nil
	}
	all, err := appliedAddons(ctx, state)
	if err != nil {
		return err
	}

	note := func(reason, message string) {
		s.Result, s.Notes = admin.Pending, append(s.Notes, admin.Note{Reason: reason, Message: human.OneLine(message)})
	}
	if len(all) == 0 {
		note("AddonsPending", "no master reports this publication's add-ons yet")
	}
	var failing time.Time
	for _, a := range all {
		switch a.State {
		case status.AddonWaiting, status.AddonHeld, status.AddonSuspended:
			note("AddonsPending", a.File+": "+a.Note)
		case status.AddonFailed:
			note("AddonFailed", a.Error)
			failing = cmp.Or(w.failing, time.Now())
		}
	}

	w.failing = failing
	if !failing.IsZero() && time.Since(failing) >= w.Patience {
		s.Result = admin.Failed
	}
	return nil
}

// appliedAddons returns the latest report on the newest publication's add-ons, or nil.
func appliedAddons(ctx context.Context, state admin.State) (all []status.Addon, err error) {
	var latest time.Time
	for instance := range state.Record.Servers {
		data, _, err := state.Store.Get(ctx, storekey.Bulletin(instance))
		if err != nil && !errors.Is(err, store.ErrAbsent) {
			return nil, fmt.Errorf("the masters' reports: %w", err)
		}

		var b bulletin.Bulletin
		if json.Unmarshal(data, &b) != nil || b.Status == nil || len(b.Status.Addons) == 0 {
			continue
		}
		if b.Status.Addons[0].Publication == state.Newest.ID && !b.Status.Agent.Heartbeat.Before(latest) {
			all, latest = b.Status.Addons, b.Status.Agent.Heartbeat
		}
	}
	return all, nil
}
