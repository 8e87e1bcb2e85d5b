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
	// rebootEvery is the least time between two reboots. If a failure returns sooner, reboots do not cure it.
	rebootEvery = 8 * time.Hour
	// settleFor is how long a machine gets after its reboot. With less, a slow start of etcd or the API server has the machine replaced.
	settleFor = 3 * time.Minute
)

// OnlyMaster is what the only master needs to reboot or replace itself, because no other master can judge it. All fields are required.
type OnlyMaster struct {
	// Check returns nil if this node has etcd's only member, and the store and EC2 answer. It returns member.ErrNotAlone if etcd has other
	// members.
	Check func(context.Context) error
	// Busy reports whether planned work may be the cause of a failure.
	Busy func() bool
	// InStandby reports whether an operator has put the instance in Standby.
	InStandby func(context.Context) bool
	Reboot    func(context.Context) error
	// StoreFaults returns what would keep a new machine from booting.
	StoreFaults func(context.Context) ([]string, error)
	// Save stores etcd's data, and returns nil if a successor could restore the data. It returns member.ErrSilent if etcd does not answer.
	Save          func(context.Context) error
	MarkUnhealthy func(ctx context.Context, check string) error
}

// causes are the checks whose failure explains the failure of other checks, and would return on a new machine.
var causes = []string{"disk-space", "certificates", "encryption", "clock"}

// symptoms describes a failure of the only master that has no known cause outside the machine.
type symptoms struct {
	health config.Health
	check  string
	now    time.Time
	since  time.Time // when this agent first saw the failure without another cause

	restartsLeft bool // the check's unit will be restarted
	serves       bool // etcd and the API server work
	history
}

// cure is what the only master does about a failure.
type cure int

const (
	cureNone cure = iota
	cureReboot
	cureReplace
)

// next returns the gentlest cure that is left, and when it is due.
func (s symptoms) next() (cure, time.Time) {
	after := s.health.ReplaceAfter
	// A reboot is risky in two cases. A machine with a failed disk may not boot, and then no agent is left to ask for its replacement. Pods
	// that still serve beside a broken runtime may not start again.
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

// cureOnlyMaster takes the only master's next step. It reports whether this node is the only master and has a failing check.
func (w *Watcher) cureOnlyMaster(ctx context.Context, all []*checkState) (alone bool) {
	w.due, w.curing = time.Time{}, ""
	if w.OnlyMaster == nil {
		return false
	}

	failed := w.curable(all)
	if len(failed) == 0 {
		w.history.Failing = time.Time{}
		return false
	}

	asking, cancel := context.WithTimeout(ctx, probeTimeout)
	err := w.OnlyMaster.Check(asking)
	cancel()
	if errors.Is(err, member.ErrNotAlone) {
		w.isOnlyMaster = false
		return false
	}
	w.isOnlyMaster = w.isOnlyMaster || err == nil || errors.Is(err, member.ErrUnsettled)
	if why := w.otherCause(ctx, all, err); why != "" {
		w.otherCauseAt, w.curing = time.Now(), human.When(w.isOnlyMaster, "the agent neither reboots nor replaces the only master while "+why)
		return w.isOnlyMaster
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

// otherCause returns why the machine may not be the cause of a failure, or "".
func (w *Watcher) otherCause(ctx context.Context, all []*checkState, unsure error) string {
	for _, c := range all {
		if c.fails() && slices.Contains(causes, c.Name) {
			return "the check " + c.Name + " fails"
		}
	}

	switch {
	case w.Ending.Load():
		return "its instance ends"
	case w.OnlyMaster.Busy():
		return "planned work is under way"
	case w.OnlyMaster.InStandby(ctx):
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
	if at := slices.IndexFunc(failed, func(c *checkState) bool { return c.Name == diskCheck }); at >= 0 { // a failed disk explains the other failures
		failed = failed[at : at+1]
	}

	step, s := cureNone, symptoms{}
	for _, c := range failed {
		one := symptoms{health: w.Health, check: c.Name, now: time.Now(), since: later(c.since, w.otherCauseAt),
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

	answer := answerOf(w.Logger, w.replaceSelf(ctx, s.check), w.Instance, s.check)
	return "this is the only master, and it asks for its replacement: " + answer
}

// reboot records the reboot in the history, and then reboots the machine. Without that record the next agent might reboot again.
func (w *Watcher) reboot(ctx context.Context, s symptoms) string {
	w.history.Rebooted, w.history.Failing = time.Now().UTC(), s.since.UTC()
	err := w.saveHistory(ctx)
	if err == nil {
		w.Logger.Warn("health: rebooting the only master", "check", s.check, "since", s.since)
		err = w.OnlyMaster.Reboot(ctx)
	}
	if err != nil {
		w.Logger.Warn("health: cannot reboot", "error", err)
		return "this is the only master, and it cannot reboot: its journal says why; reboot the instance yourself"
	}
	return "this is the only master, and it reboots now"
}

// replaceSelf has this master replaced, unless its disk may have writes that its successor would lack.
func (w *Watcher) replaceSelf(ctx context.Context, check string) error {
	faults, err := w.OnlyMaster.StoreFaults(ctx)
	if len(faults) > 0 {
		return refusal("its successor might not boot: " + faults[0])
	}
	if err != nil {
		return fmt.Errorf("check the store: %w", err)
	}

	const byHand = "; save /var/lib/etcd before you terminate the instance"
	err = w.OnlyMaster.Save(ctx)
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
	return w.OnlyMaster.MarkUnhealthy(ctx, check)
}
