package nextboot

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/follower"
	"rekindle/internal/sleep"
)

// How long a start with untried files may take. With shorter times, a slow network or boot takes good files back. With longer
// times, a node stays without backups and corrections for longer.
const (
	networkWithin = 45 * time.Second // for the store to answer after a boot of the machine
	restartWithin = 90 * time.Second // for a restarted agent to act
	bootWithin    = 3 * time.Minute  // for the agent to act, from the start of the machine
)

// start is what a start of the agent has yet to try.
type start struct {
	checkpoint apply.Checkpoint
	paths      []string
}

func (s start) isBoot() bool { return s.checkpoint == apply.LastBoot }

// untried returns the files with which no start of this kind has read the store yet.
func (r *Rehearsal) untried() (s start, err error) {
	s.checkpoint = apply.LastLoad
	if _, hasStarted := r.read(); !hasStarted && !r.hasMountedData() {
		s.checkpoint = apply.LastBoot
	}
	s.paths, err = s.checkpoint.Changed(r.Host)
	return s, err
}

// BeforeBoot tries the files that have changed since a start last read the store, and takes them back if this start cannot read
// it. BeforeBoot then ends ctx by restarting the agent or the machine, or returns follower.ErrRestart. id names the publication
// that the node runs.
func (r *Rehearsal) BeforeBoot(ctx context.Context, id string) error {
	s, err := r.untried()
	if err != nil || len(s.paths) == 0 {
		r.NoteStart(ctx)
		return err
	}

	err = r.Load(ctx, Whole, id)
	isCutOff := func() bool { return err != nil && !errors.Is(err, ErrStoreFails) }
	for until := time.Now().Add(networkWithin); isCutOff() && s.isBoot() && time.Now().Before(until); {
		if sleep.For(ctx, 5*time.Second) != nil {
			break
		}
		err = r.Load(ctx, Whole, id)
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err == nil:
		return r.passStart(ctx, s)
	case s.isBoot() && !isCutOff(): // the machine's boot has worked, so only an untried file can be the cause
		r.NoteStart(ctx)
		s.checkpoint = apply.LastLoad
	}

	if !r.abandon(ctx, s, err) {
		r.NoteStart(ctx)
		return nil
	}
	if r.Service == nil {
		return follower.ErrRestart
	}
	if err := r.startAgain(ctx, s); err != nil {
		return err
	}
	return sleep.For(ctx, jobTimeout)
}

// NoteStart records that the machine's boot is over: from now on, no failure of the agent's start reboots it.
func (r *Rehearsal) NoteStart(ctx context.Context) {
	found, _ := r.read()
	found.Restarting = false
	r.write(ctx, found)
}

// passStart advances the checkpoints, unless this process has started with other files than the disk has.
func (r *Rehearsal) passStart(ctx context.Context, s start) error {
	behind, err := r.Service.isBehind(ctx)
	if behind || err != nil {
		r.NoteStart(ctx)
		return err
	}

	r.write(ctx, record{})
	return errors.Join(s.checkpoint.Advance(ctx, r.Host), apply.LastLoad.Advance(ctx, r.Host))
}

// abandon takes the untried files back, and reports whether that has changed any.
func (r *Rehearsal) abandon(ctx context.Context, s start, cause error) bool {
	paths := r.goBack(ctx, s.checkpoint, cause)
	left, err := s.checkpoint.Changed(r.Host)
	wouldRebootAgain := s.isBoot() && (err != nil || len(left) > 0) // some untried files may have stayed
	if len(paths) == 0 || wouldRebootAgain {
		return false
	}

	if s.isBoot() {
		r.noteReboot(ctx, explain(paths, cause))
	}
	if found, _ := r.read(); found.Restarting {
		found.Restarting, found.Why, found.Failed = false, explain(paths, cause), time.Now()
		found.Failures++
		r.write(ctx, found)
	}
	return true
}

// startAgain repeats a start, after its files have gone back.
func (r *Rehearsal) startAgain(ctx context.Context, s start) error {
	if s.isBoot() {
		return r.Service.Manager.Reboot(ctx)
	}
	return r.Service.restart(ctx)
}

// Watch waits for the agent to try the files of its start. If the agent does not, Watch takes the files back and repeats the
// start. Watch calls ready only after it has read its state, because a published drop-in for all services may prevent that read.
func (r *Rehearsal) Watch(ctx context.Context, ready func() error) error {
	s, err := r.untried()
	if err == nil {
		err = ready()
	}
	if err != nil || len(s.paths) == 0 {
		return err
	}

	patience := restartWithin
	if s.isBoot() {
		patience = bootWithin
	}
	for until := time.Now().Add(patience); time.Now().Before(until); {
		if sleep.For(ctx, time.Second) != nil {
			return nil // systemd stops the unit
		}
		now, err := r.untried()
		if err != nil || now.checkpoint != s.checkpoint || !slices.Equal(now.paths, s.paths) {
			return err
		}
	}

	if r.isTurnedOff(ctx, s) || !r.abandon(ctx, s, errors.New("it does not start: read `journalctl -u rekindle`")) {
		return nil
	}
	return r.startAgain(ctx, s)
}

// isTurnedOff reports whether the operator has booted the machine without its agent.
func (r *Rehearsal) isTurnedOff(ctx context.Context, s start) bool {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()

	state, _ := r.Service.Manager.State(ctx, plan.AgentUnit) // a systemd that does not answer has turned nothing off
	isPublished := slices.ContainsFunc(s.paths, func(p string) bool { return path.Base(p) == plan.AgentUnit })
	isDisabled := state.File == "disabled" || state.File == "masked"
	return !isPublished && isDisabled && state.Active == "inactive"
}
