package apply

import (
	"context"
	"maps"
	"slices"

	"rekindle/agent/plan"
)

// What a unit was before a plan first named it.
const (
	unitOn     = "on"     // enabled
	unitActive = "active" // running, but not enabled
	unitOff    = "off"    // disabled, and not running
	unitOther  = "other"  // unknown to systemd, or started on demand
)

// noteImageUnits records the state of the units that no earlier plan has named.
func (a *pass) noteImageUnits(ctx context.Context) error {
	if a.dry {
		return nil
	}

	for _, u := range a.plan.Units {
		_, isOwned := a.old.Units[u.Name]
		if isOwned || a.rec.ImageUnits[u.Name] != "" {
			continue
		}
		st, err := a.state(ctx, u.Name)
		if err != nil {
			return err
		}

		switch {
		case st.File == "enabled":
			a.rec.ImageUnits[u.Name] = unitOn
		case running(st):
			a.rec.ImageUnits[u.Name] = unitActive
		case st.File == "disabled":
			a.rec.ImageUnits[u.Name] = unitOff
		default:
			a.rec.ImageUnits[u.Name] = unitOther
		}
	}
	return a.saveRecord(ctx)
}

// restoreImageUnits returns the units that the plan has dropped to what they were, so the node equals a new one.
func (a *pass) restoreImageUnits(ctx context.Context) {
	for _, name := range slices.Sorted(maps.Keys(a.rec.ImageUnits)) {
		_, isOwned := a.rec.Units[name]
		if isOwned || slices.ContainsFunc(a.plan.Units, func(u plan.Unit) bool { return u.Name == name }) {
			continue
		}

		if err := a.restoreImageUnit(ctx, name, a.rec.ImageUnits[name]); err != nil {
			a.leave(err)
			continue
		}
		delete(a.rec.ImageUnits, name)
	}
}

func (a *pass) restoreImageUnit(ctx context.Context, name, was string) error {
	const why = "not in the plan any more, so it is as the image has it"
	st, err := a.state(ctx, name)
	switch {
	case err != nil, st.Load != "loaded", was == unitOther:
		return err
	case was == unitOff && a.dry && a.old.Units[name].Path != "": // stopRemovedUnits has reported it
		return nil
	case was == unitOff:
		return a.ensureStopped(ctx, name, why)
	}

	if err := a.enable(ctx, name, was == unitOn); err != nil {
		return err
	}
	hadPlansInputs := a.old.Units[name].Definition != ""
	switch {
	case running(st) && hadPlansInputs:
		return a.runAndReport(ctx, "restart", name, why, false)
	case !st.Works():
		return a.runAndReport(ctx, "start", name, why, false)
	}
	return nil
}
