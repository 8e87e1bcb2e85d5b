package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// units removes leftovers of earlier plans, reloads systemd if unit files changed, and brings each unit to its desired state in plan
// order. It continues after a unit fails: a broken add-on should not cost the node its kubelet, and systemd enforces dependencies.
func (a *pass) units(ctx context.Context) error {
	var errs errorList
	keep := a.stopRemovedUnits(ctx)
	maps.Copy(keep, a.retained)
	if err := a.prune(ctx, keep); err != nil { // the record cannot be written, but units can still start
		errs = append(errs, err)
		clear(a.unpacking) // these archives are unfinished
	}
	if err := a.reload(ctx); err != nil {
		return append(errs, err).err()
	}
	a.restoreImageUnits(ctx)
	a.noteReads()
	if err := a.noteImageUnits(ctx); err != nil {
		errs = append(errs, err)
	}
	for _, u := range a.plan.Units {
		if err := a.unit(ctx, u); err != nil {
			errs = append(errs, err)
		}
		if err := ctx.Err(); err != nil {
			return append(errs, err).err()
		}
	}
	if err := a.finish(ctx); err != nil { // the files are in place even if units failed
		errs = append(errs, err)
	}
	if a.lockErr != nil {
		errs = append(errs, a.lockErr)
	}
	return errs.err()
}

func (a *pass) reload(ctx context.Context) error {
	touched := a.old.InProgress && len(a.plan.Units) > 0
	for p := range a.changed {
		touched = touched || isUnitFile(p)
	}
	for _, u := range a.plan.Units { // a definition that lost a drop-in
		definition, _ := a.inputs(u)
		for p := range a.changed {
			if defines(p, u.Name) && !slices.Contains(definition, p) {
				a.invalidate(u.Name)
			}
		}
	}
	if !touched || a.dry {
		return nil
	}
	if err := a.markInProgress(ctx); err != nil {
		return err
	}
	ctx, done := withWait(ctx, a.limit.Unit, "systemd: daemon-reload", "systemd to read the unit files")
	defer done()
	if err := a.Units.Reload(ctx); err != nil {
		return fmt.Errorf("daemon-reload: %w", err)
	}
	return nil
}

func (a *pass) unit(ctx context.Context, u plan.Unit) error {
	switch u.State {
	case plan.Stopped:
		delete(a.rec.Units, u.Name)
		return a.ensureStopped(ctx, u.Name, "")
	case plan.Enabled:
		a.rec.Units[u.Name] = ownedUnit{Path: a.unitPath(u.Name)}
		return a.enable(ctx, u.Name, true)
	}
	if u.Enable || a.unitPath(u.Name) != "" { // the image's own units keep what their packager chose
		if err := a.enable(ctx, u.Name, u.Enable); err != nil {
			return err
		}
	}
	return a.ensureStarted(ctx, u)
}

// unitPath returns the path of the unit file if the plan contains it, or "".
func (a *pass) unitPath(name string) string {
	for _, dir := range unitDirs {
		if _, ok := a.want[dir+"/"+name]; ok {
			return dir + "/" + name
		}
	}
	return ""
}

// ensureStarted starts a stopped unit, and restarts a running one whose inputs differ from the plan.
func (a *pass) ensureStarted(ctx context.Context, u plan.Unit) error {
	st, err := a.state(ctx, u.Name)
	if err != nil {
		return err
	}
	digest, definition, err := a.digests(ctx, u)
	if err != nil {
		return err
	}
	was := a.rec.Units[u.Name]
	now := ownedUnit{Digest: digest, Definition: definition, Path: a.unitPath(u.Name)}
	current := was.Digest == digest
	switch {
	case st.Load == "not-found" && !(a.dry && now.Path != ""):
		return unitFailed(u.Name, fmt.Errorf("unit %s: not found (the role or the image must provide the unit file)", u.Name))
	case st.Load == "masked":
		return unitFailed(u.Name, fmt.Errorf("unit %s: masked (systemctl unmask %[1]s)", u.Name))
	case current && settled(st):
		a.rec.Units[u.Name] = now
		return nil
	}
	verb, detail := verbFor(u, st, was, now)
	if verb == "restart" && a.postponed[u.Name] {
		return nil
	}
	if current && st.Skipped { // its condition may hold now; if it does not, nothing has changed
		if err := a.runJob(ctx, verb, u.Name); err != nil {
			return err
		}
	} else if err := a.runAndReport(ctx, verb, u.Name, detail, current); err != nil {
		return err
	}
	if !a.dry {
		after, err := a.state(ctx, u.Name)
		if err != nil {
			return err
		}
		if after.Active == "failed" || !running(after) && !oneshot(after) && !after.Skipped {
			return unitFailed(u.Name, fmt.Errorf("unit %s: %s: it is %s (%s)", u.Name, verb, after.Active, after.Sub))
		}
		if after.Skipped && !running(after) && !(current && st.Skipped) {
			a.report.Changes[len(a.report.Changes)-1].Detail = "its condition does not hold"
		}
		if current && st.Skipped && running(after) {
			a.addChange(Change{Kind: "unit", Name: u.Name, Action: verb, Detail: "its condition holds now"})
		}
	}
	a.rec.Units[u.Name] = now
	return a.saveRecord(ctx)
}

// settled reports whether a unit with up-to-date inputs needs no action.
func settled(st UnitState) bool {
	return running(st) || oneshot(st) && st.Active == "inactive" && !st.Skipped
}

// Works reports whether a started unit runs, has finished as a oneshot, or was skipped by a condition.
func (st UnitState) Works() bool { return settled(st) || st.Skipped && st.Active == "inactive" }

func running(st UnitState) bool {
	return st.Active == "active" || st.Active == "reloading" || st.Active == "refreshing"
}

// oneshot reports whether the unit is expected to exit and, lacking RemainAfterExit, become inactive.
func oneshot(st UnitState) bool { return st.Type == "oneshot" && !st.Remain }

func verbFor(u plan.Unit, st UnitState, was, now ownedUnit) (verb, detail string) {
	switch {
	case st.Active == "failed":
		return "start", "it had failed"
	case was.Digest == now.Digest: // activating, or stopped
		if was.Digest != "" && st.Active == "inactive" && !st.Skipped {
			return "start", "it was not running"
		}
		return "start", ""
	case !running(st) && st.Active != "activating":
		return "start", ""
	case u.Reload && running(st) && was.Definition == now.Definition:
		return "reload", "its inputs changed"
	case was.Definition == "":
		return "restart", "it was started with unknown inputs"
	}
	return "restart", "its inputs changed"
}

// ensureStopped stops a unit and keeps it from being started at boot.
func (a *pass) ensureStopped(ctx context.Context, name, why string) error {
	st, err := a.state(ctx, name)
	if err != nil || st.Load == "not-found" {
		return err
	}
	if err := a.enable(ctx, name, false); err != nil {
		return err
	}
	if st.Active == "inactive" || st.Active == "failed" {
		return nil
	}
	return a.runAndReport(ctx, "stop", name, why, false)
}

func (a *pass) state(ctx context.Context, name string) (UnitState, error) {
	ctx, done := withWait(ctx, a.limit.Unit, "unit "+name+": state", "systemd to answer")
	defer done()
	st, err := a.Units.State(ctx, name)
	if err != nil {
		return st, fmt.Errorf("unit %s: %w", name, err)
	}
	return st, nil
}

func (a *pass) enable(ctx context.Context, name string, on bool) error {
	action, opposite := "enable", "disabled"
	if !on {
		action, opposite = "disable", "enabled"
	}
	changed := false
	if a.dry {
		st, err := a.state(ctx, name)
		if err != nil {
			return err
		}
		changed = st.File == opposite
	} else {
		ctx, done := withWait(ctx, a.limit.Unit, "unit "+name+": "+action, "systemd to answer")
		defer done()
		var err error
		if changed, err = a.Units.Enable(ctx, name, on); err != nil {
			return unitFailed(name, fmt.Errorf("unit %s: %s: %w", name, action, err))
		}
	}
	if changed {
		a.addChange(Change{Kind: "unit", Name: name, Action: action})
	}
	return nil
}

// runAndReport runs a job and adds it to the report. A failed restart is added too, because it may have stopped the unit.
func (a *pass) runAndReport(ctx context.Context, verb, name, detail string, drift bool) error {
	if !a.dry && verb != "start" {
		a.invalidate(name)
		if err := a.markInProgress(ctx); err != nil {
			return err
		}
	}
	err := a.runJob(ctx, verb, name)
	change := Change{Kind: "unit", Name: name, Action: verb, Detail: detail, Drift: drift}
	if err != nil {
		if verb == "restart" {
			change.Detail = "failed"
			a.addChange(change)
		}
		a.invalidate(name)
		return errors.Join(err, a.saveRecord(ctx))
	}
	a.addChange(change)
	return nil
}

func (a *pass) runJob(ctx context.Context, verb, name string) error {
	if a.dry {
		return nil
	}
	return a.step(ctx, "unit "+name, func(ctx context.Context) error {
		ctx, done := withWait(ctx, a.limit.Unit, "unit "+name+": "+verb, "its job to end")
		defer done()
		if err := a.Units.Do(ctx, verb, name); err != nil {
			return unitFailed(name, fmt.Errorf("unit %s: %s: %w", name, verb, err))
		}
		return nil
	})
}

func unitFailed(name string, err error) error {
	return reasons.Fail(reasons.UnitFailed, "read `journalctl -u "+name+"`; the agent tries again within seconds, and then less often", err)
}
