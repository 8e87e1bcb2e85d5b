package ownunit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	revertUnit = "rekindle-revert.service"
	// revertAfter is how long a restarted agent has to read the store. With less, a slow boot fails a good publication. With more, a
	// bad one keeps the node without an agent for longer.
	revertAfter = 90 * time.Second
	// jobTimeout limits a request to systemd.
	jobTimeout = 2 * time.Minute
)

// ErrRefused means that systemd does not take the agent's unit as it is now.
var ErrRefused = errors.New("systemd does not restart the agent")

// Trial is the node's trial of the agent's start. It keeps its state on the disk.
type Trial struct {
	Host        *host.Host
	Units       apply.Units
	StartedWith Files // what Read returned when this process began
}

// Begin saves the files that a publication is about to change. It does nothing for an agent that systemd does not run.
func (t Trial) Begin(ctx context.Context, from, to string, changed []string) error {
	if len(changed) == 0 {
		return nil
	}
	state, err := t.Units.State(ctx, plan.AgentUnit)
	if err != nil || state.Active != "active" && state.Active != "activating" {
		return err
	}

	if _, err := t.Units.Enable(ctx, revertUnit, true); err != nil { // a published unit may not want it
		return err
	}
	present, err := Read(t.Host)
	if err != nil {
		return err
	}
	r := record{From: from, To: to, Phase: trying, Before: Files{}}
	for _, name := range changed {
		r.Before[name] = present[name]
	}
	return r.write(ctx, t.Host)
}

// Check advances the trial of a node that has applied the publication with this ID. It returns nil if the running agent has
// started with that publication's files, and readStore has succeeded since. It may restart the agent, which ends ctx.
func (t Trial) Check(ctx context.Context, id string, readStore func(context.Context) error) error {
	r, err := readRecord(t.Host)
	switch {
	case r == nil:
		return err
	case id == r.To && r.Phase != trying: // the turn knows of a reverted one by its apply or its boot
		return nil
	case id == r.From:
		err = r.Before.restore(ctx, t.Host)
	case id != r.To && r.Phase == passed: // the way back may still lead to r.From
		r.To = id
		return r.write(ctx, t.Host)
	case id != r.To:
		return t.Host.Remove(recordPath)
	}
	if err != nil {
		return err
	}

	if err := t.restartIfBehind(ctx, r); err != nil {
		return err
	}
	if id == r.From {
		return t.Host.Remove(recordPath)
	}
	if err := readStore(ctx); err != nil {
		return fmt.Errorf("with the new %s it cannot read the store: %w", r.names(), err)
	}
	r.Phase = passed
	return r.write(ctx, t.Host)
}

// Return puts the saved files back, if the node is going back to the publication that had them. The agent needs them to load it.
func (t Trial) Return(ctx context.Context, id string) error {
	r, err := readRecord(t.Host)
	if r == nil || r.From != id {
		return err
	}
	return r.Before.restore(ctx, t.Host)
}

// Abandon ends the trial of a publication that the node could not apply, so that the agent does not restart with its files.
func (t Trial) Abandon(ctx context.Context, id string) error {
	r, err := readRecord(t.Host)
	if r == nil || r.To != id || r.Phase != trying {
		return err
	}
	r.Phase = reverted
	return r.write(ctx, t.Host)
}

// Resume is for a boot in the middle of a turn. It returns an error if the agent has failed to start with the publication's files, and
// begins the trial if the last agent did not get that far.
func (t Trial) Resume(ctx context.Context, from, to string, planned []string) error {
	r, err := readRecord(t.Host)
	switch {
	case err != nil:
		return err
	case r == nil || r.To != to:
		return t.Begin(ctx, from, to, planned)
	case r.Phase == reverted:
		return r.failure()
	}
	return nil
}

// Forget is for a boot outside a turn. It drops a failed trial of that publication, whose files Revert would take back again.
func (t Trial) Forget(id string) error {
	r, err := readRecord(t.Host)
	if r == nil || r.To != id || r.Phase != reverted {
		return err
	}
	return t.Host.Remove(recordPath)
}

// Revert waits for the trial to end. If it does not, Revert puts the saved files back and restarts the agent. It calls ready once it
// has read the record, because a published drop-in for all services may keep it from that.
func (t Trial) Revert(ctx context.Context, ready func() error) error {
	watched, err := readRecord(t.Host)
	if err == nil {
		err = ready()
	}
	if err != nil || watched == nil || watched.Phase == passed {
		return err
	}
	if err := sleep.For(ctx, revertAfter); err != nil {
		return err
	}
	r, err := readRecord(t.Host)
	if r == nil || r.Phase == passed || r.To != watched.To {
		return err
	}

	r.Phase = reverted
	err = r.write(ctx, t.Host) // a full disk must not keep the files in place
	return errors.Join(err, r.Before.restore(ctx, t.Host), t.reload(ctx), t.restart(ctx, plan.AgentUnit))
}

// reload is due even if no file has just changed: an agent may have ended between its change and its reload.
func (t Trial) reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	return t.Units.Reload(ctx)
}

// restartIfBehind returns nil only if this process has started with the files that are on the disk.
func (t Trial) restartIfBehind(ctx context.Context, r *record) error {
	if err := t.reload(ctx); err != nil {
		return err
	}
	present, err := Read(t.Host)
	if err != nil || len(present.differing(t.StartedWith, r.Before.paths())) == 0 {
		return err
	}

	if err := t.restart(ctx, revertUnit); err != nil {
		return err
	}
	err = t.restart(ctx, plan.AgentUnit)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w with the new %s: %w", ErrRefused, r.names(), err)
	}
	return errors.New("it restarts for the new " + r.names())
}

func (t Trial) restart(ctx context.Context, unit string) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	return t.Units.Do(ctx, "restart", unit)
}

func (r *record) names() string { return strings.Join(r.Before.paths(), ", ") }

func (r *record) failure() error {
	return reasons.Fail(reasons.ChangeFailed, "read `journalctl -u "+plan.AgentUnit+"`, correct those files, and publish again",
		errors.New("the agent has not started and read the store with the new "+r.names()))
}
