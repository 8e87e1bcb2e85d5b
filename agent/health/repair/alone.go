package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/proof"
	"rekindle/internal/human"
)

const (
	// rebootEvery is the least time between two reboots. A failure that returns sooner is not cured by them.
	rebootEvery = 8 * time.Hour
	// settleFor is how long a machine gets after its reboot. With less, a slow start of etcd or the API server costs the machine.
	settleFor = 3 * time.Minute
)

// Alone is what the only master needs to cure or condemn itself, since no other master can judge it. All fields are required.
type Alone struct {
	// Check returns nil if this node has etcd's only member, and the store and EC2 answer. It returns member.ErrNotAlone if there are others.
	Check func(context.Context) error
	// Busy reports whether planned work may be the cause of a failure.
	Busy func() bool
	// InStandby reports whether an operator has put the instance in Standby.
	InStandby func(context.Context) bool
	Reboot    func(context.Context) error
	// StoreFaults returns what would keep a new machine from booting.
	StoreFaults func(context.Context) ([]string, error)
	// Save stores what etcd has, and returns nil if a successor could restore that. Where etcd does not answer, it returns member.ErrSilent.
	Save    func(context.Context) error
	Condemn func(ctx context.Context, check string) error
}

// causes are the checks whose failure explains that of others, and would return on a new machine.
var causes = []string{"disk-space", "certificates", "encryption", "clock"}

// symptoms is what the only master knows about a failure that it has no excuse for.
type symptoms struct {
	health config.Health
	check  string
	now    time.Time
	since  time.Time // from when this agent has seen it without an excuse

	restartsLeft bool // its unit will be restarted
	serves       bool // etcd and the API server work
	history
}

// cure is a step of the only master.
type cure int

const (
	cureNone cure = iota
	cureReboot
	cureReplace
)

// next returns the gentlest cure that is left, and when it is due.
func (s symptoms) next() (cure, time.Time) {
	after := s.health.ReplaceAfter
	// A machine may not boot from a failed disk, and then nobody is left to condemn it. Pods that outlive a broken runtime may not start again.
	risky := s.check == diskCheck || s.serves
	rebootHelps := !risky && s.now.Sub(s.Rebooted) >= rebootEvery

	switch {
	case s.restartsLeft || !s.health.Does(config.HealthRepair):
		return cureNone, time.Time{}
	case rebootHelps:
		return cureReboot, s.since.Add(after / 2)
	case !s.health.Does(config.HealthReplace):
		return cureNone, time.Time{}
	case !s.Failing.IsZero():
		return cureReplace, later(s.Failing.Add(after), s.since.Add(min(settleFor, after/3)))
	}
	return cureReplace, s.since.Add(after)
}

func later(a, b time.Time) time.Time {
	return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare)
}

// cureAlone takes the only master's next step, and reports whether this node is the only master and fails.
func (w *Watcher) cureAlone(ctx context.Context, all []*checkState) (alone bool) {
	w.due, w.curing = time.Time{}, ""
	if w.Alone == nil {
		return false
	}

	failed := w.curable(all)
	if len(failed) == 0 {
		w.history.Failing = time.Time{}
		return false
	}

	asking, cancel := context.WithTimeout(ctx, probeTimeout)
	err := w.Alone.Check(asking)
	cancel()
	if errors.Is(err, member.ErrNotAlone) {
		w.isAlone = false
		return false
	}
	w.isAlone = w.isAlone || err == nil || errors.Is(err, member.ErrUnsettled)
	if why := w.excuse(ctx, all, err); why != "" {
		w.excused, w.curing = time.Now(), human.When(w.isAlone, "the agent neither reboots nor replaces the only master while "+why)
		return w.isAlone
	}

	w.curing = w.takeStep(ctx, failed)
	return true
}

// curable returns the failing checks that have passed on this machine with this publication.
func (w *Watcher) curable(all []*checkState) []*checkState {
	return slices.DeleteFunc(slices.Clone(all), func(c *checkState) bool {
		return !c.Replace || !c.fails() || !slices.Contains(w.history.Passed, c.Name)
	})
}

// excuse returns why the machine may not be the cause, or "".
func (w *Watcher) excuse(ctx context.Context, all []*checkState, unsure error) string {
	for _, c := range all {
		if c.fails() && slices.Contains(causes, c.Name) {
			return "the check " + c.Name + " fails"
		}
	}

	switch {
	case w.Ending.Load():
		return "its instance ends"
	case w.Alone.Busy():
		return "planned work is under way"
	case w.Alone.InStandby(ctx):
		return "its instance is in Standby"
	case errors.Is(unsure, member.ErrUnsettled):
		return unsure.Error()
	case unsure != nil:
		w.Logger.Info("health: a new machine could not start now", "error", unsure)
		return "the store or EC2 does not answer"
	}
	return ""
}

// takeStep carries out the cure that is due first, and says what happens next.
func (w *Watcher) takeStep(ctx context.Context, failed []*checkState) string {
	serves := !slices.ContainsFunc(failed, func(c *checkState) bool { return c.Name == etcdCheck || c.Name == apiServer })
	if at := slices.IndexFunc(failed, func(c *checkState) bool { return c.Name == diskCheck }); at >= 0 { // it explains the others
		failed = failed[at : at+1]
	}

	step, s := cureNone, symptoms{}
	for _, c := range failed {
		one := symptoms{health: w.Health, check: c.Name, now: time.Now(), since: later(c.since, w.excused),
			restartsLeft: w.restartable(c), serves: serves, history: w.history}
		if next, due := one.next(); next != cureNone && (step == cureNone || due.Before(w.due)) {
			step, s, w.due = next, one, due
		}
	}

	switch {
	case step == cureNone:
		return ""
	case step == cureReboot && time.Now().Before(w.due):
		return "this is the only master, and it reboots at " + clock(w.due)
	case step == cureReboot:
		return w.reboot(ctx, s)
	case time.Now().Before(w.due):
		return "this is the only master, and it asks for another machine at " + clock(w.due)
	}

	answer := answerOf(w.Logger, w.condemn(ctx, s.check), w.Instance, s.check)
	return "this is the only master, and it asks for its replacement: " + answer
}

// reboot reboots the machine, if the next agent will know of it. Otherwise that one might reboot it again.
func (w *Watcher) reboot(ctx context.Context, s symptoms) string {
	w.history.Rebooted, w.history.Failing = time.Now().UTC(), s.since.UTC()
	err := w.saveHistory(ctx)
	if err == nil {
		w.Logger.Warn("health: rebooting the only master", "check", s.check, "since", s.since)
		err = w.Alone.Reboot(ctx)
	}
	if err != nil {
		w.Logger.Warn("health: cannot reboot", "error", err)
		return "this is the only master, and it cannot reboot: its journal says why; reboot the instance yourself"
	}
	return "this is the only master, and it reboots now"
}

// condemn has this master replaced, unless its disk may have writes that its successor would lack.
func (w *Watcher) condemn(ctx context.Context, check string) error {
	faults, err := w.Alone.StoreFaults(ctx)
	if len(faults) > 0 {
		return refusal("its successor might not boot: " + faults[0])
	}
	if err != nil {
		return fmt.Errorf("check the store: %w", err)
	}

	const byHand = "; save /var/lib/etcd before you terminate the instance"
	err = w.Alone.Save(ctx)
	switch {
	case errors.Is(err, member.ErrUnprotected):
		return refusal(err.Error() + byHand)
	case errors.Is(err, member.ErrBehind):
		w.Logger.Info("health: the store lacks writes", "error", err)
		return refusal("the store does not have all of etcd's writes" + byHand)
	case err != nil && !errors.Is(err, member.ErrSilent):
		return fmt.Errorf("save: %w", err)
	}

	var unsaved []proof.Log
	if errors.Is(err, member.ErrSilent) {
		unsaved = w.logs
	}
	if err := proof.MayGo(w.Recorder.Snapshot().Warnings, unsaved...); err != nil {
		return refusal(err.Error())
	}
	return w.Alone.Condemn(ctx, check)
}
