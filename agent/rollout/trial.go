package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/readiness"
	"rekindle/agent/reasons"
)

// begin uses the node's turn to try the newest publication. The node may have waited for long, so it reads and plans again first.
func (f *Follower) begin(ctx context.Context) error {
	granted := f.wish.request
	if len(f.failures) > 0 && time.Since(f.downSince) < 2*settleTime {
		return nil // a component that fails only for a moment must not be exempt from the trial
	}
	f.Notify(true)
	if err := f.consider(ctx); err != nil || f.owed != 0 || f.wish.request != granted {
		return err
	}

	if err := f.lockFor(ctx, granted); err != nil { // the turn goes back, because the node that is down may need it
		f.wish.retry.note(err, firstRetry)
		f.wish.request, f.wish.why = nil, reasons.Message(err)
		return nil
	}

	before, p := f.Memory, f.view.Newest
	trial := &Trial{Publication: p, Phase: PhaseTrying, Request: granted, Exempt: components(f.failures), Limit: f.wish.change.Limit}
	if down := essential(f.failures); len(down) > 0 && down[0].Shared {
		trial.Excused = components(down)
		trial.Exempt = components(without(f.failures, trial.Excused...))
	}
	if last := before.Trial; last != nil && last.ID == p.ID {
		// Two failures convict a publication only if the node was healthy before each.
		trial.Second, trial.Exempt = last.Phase == PhaseReturned && len(last.Excused) == 0, last.Exempt
	}
	if trial.Second {
		trial.Excused = nil
	}
	f.Memory.Kept, f.Memory.Trial, f.health = before.accepted(), trial, watch{}

	f.Logger.Info("this node tries a publication", "publication", p.String(), "changes", granted.What)
	err := fmt.Errorf("the node cannot write %s; %w", memoryPath, ErrUnchanged)
	if f.save(ctx) {
		f.tell()
		err = f.Machine.Apply(ctx, p.ID, false)
	}
	switch {
	case err == nil || ctx.Err() != nil:
		return nil
	case errors.Is(err, ErrRestart):
		return err
	case errors.Is(err, ErrUnchanged):
		f.Memory, f.unsettled = before, true
		f.release()
		f.save(ctx)
		f.cannotUse(err)
		return nil
	}
	return f.fail(ctx, reasons.Message(err), isCertain(err))
}

// lockFor takes the servers' lock for a turn. The server that held this one up may have refused the publication meanwhile.
func (f *Follower) lockFor(ctx context.Context, granted *Request) error {
	f.release()
	unlock, err := f.Cluster.Lock(ctx, granted.What)
	if err != nil {
		return err
	}
	f.unlock = unlock
	if !f.self.Server {
		return nil
	}

	view, err := f.Cluster.Look(ctx, "")
	if why := view.Record.refusal(granted.Of, f.self.Role); err == nil && why != "" {
		err = errors.New(why)
	}
	if err != nil {
		f.unsettled = true // the lock has marked the node as restarting
		f.release()
		f.Notify(true)
	}
	return err
}

// isCertain reports whether an error has its cause on this node or in the publication.
func isCertain(err error) bool {
	switch reason, _ := reasons.Of(err); reason {
	case reasons.ConfigInvalid, reasons.PlanInvalid, reasons.AssetMissing, reasons.UnitFailed:
		return true
	}
	return false
}

// judge acts on the node's health. occupied means that the node cannot turn to another publication yet.
func (f *Follower) judge(ctx context.Context) (occupied bool, err error) {
	t := f.Memory.Trial
	switch phase := f.Memory.phase(); {
	case phase == PhaseTrying, phase == PhasePassed:
		return f.judgeTrial(ctx, t)
	case f.boot.judged:
		err = f.judgeBoot(ctx)
		return f.boot.judged || f.InTurn(), err
	case phase == PhaseReturning:
		return f.goBack(ctx, t)
	}
	return false, nil
}

// judgeTrial passes or fails a trial. A node that has passed goes back only for a cause of its own, or an outage would undo a wave.
// One that has never been healthy with the publication goes back too, because the publication may be what prolongs its outage.
func (f *Follower) judgeTrial(ctx context.Context, t *Trial) (occupied bool, err error) {
	up := f.up.Load()
	if up {
		f.boot.judged = false
	}
	if f.self.Server && !t.Served && !slices.ContainsFunc(f.failures, mayStopEtcd) {
		t.Served = true
		f.save(ctx)
	}

	failures := t.counting(f.failures)
	found := f.health.judge(failures, t.Limit)
	switch {
	case found == broken, found == doubtful && (t.Phase == PhaseTrying || !up || f.unproven()):
		return true, f.fail(ctx, explain(failures), found == broken)
	case t.Phase == PhaseTrying && found == healthy:
		f.Logger.Info("this node is healthy with the publication", "publication", t.String())
		t.Phase, f.unsettled, f.wish = PhasePassed, true, wish{}
		f.release()
		f.save(ctx)
	case t.Phase == PhasePassed && len(failures) == 0 && f.isStable(t):
		f.keep(ctx, t.Publication)
	}
	return f.InTurn() || !up, nil
}

// mayStopEtcd reports whether a failure may mean that this node's etcd does not run as planned.
func mayStopEtcd(f readiness.Failure) bool {
	return f.Component == componentBoot || strings.Contains(f.Component, "etcd")
}

// counting returns the failures that count in the trial's phase.
func (t *Trial) counting(failures []readiness.Failure) []readiness.Failure {
	if t.Phase != PhasePassed {
		failures = without(failures, t.Excused...)
	}
	return without(failures, t.Exempt...)
}

// unproven reports whether the node has passed during an outage that still lasts. Its publication must not become stable on its word. A
// server's Node does not count, because it may need an add-on of that publication.
func (f *Follower) unproven() bool {
	if f.Memory.phase() != PhasePassed || len(f.Memory.Trial.Excused) == 0 {
		return false
	}
	failures := essential(f.Memory.Trial.counting(f.failures))
	if f.self.Server {
		failures = without(failures, readiness.ComponentNode)
	}
	return len(failures) > 0
}

// isStable reports whether the node's role has got as far as the trial's publication.
func (f *Follower) isStable(t *Trial) bool {
	r := f.view.Record
	at := r.position(t.Short())
	return at >= 0 && at <= r.position(r.Roles[f.self.Role].Stable)
}

// fail makes the node go back. It refuses the publication unless this is the first attempt, and the cause may lie elsewhere.
func (f *Follower) fail(ctx context.Context, why string, certain bool) error {
	t := f.Memory.Trial
	if t.Phase == PhasePassed && f.up.Load() { // its turn is over, and another server may be restarting
		unlock, err := f.Cluster.Lock(ctx, "its return from publication "+t.Short())
		if err != nil {
			f.Logger.Warn("this node is unhealthy with the publication, and cannot go back yet", "error", err)
			return nil
		}
		f.unlock = unlock
	}

	f.Logger.Error("this node is unhealthy with the publication and is rolling back", "publication", t.String(), "error", why)
	if certain || t.Second {
		t.Why = fmt.Sprintf("%s was unhealthy with publication %s: %s", f.Instance, t.Short(), why)
	}
	t.Phase, f.health, f.returned, f.returning = PhaseReturning, watch{}, false, retry{}
	f.wish = wish{of: t.ID, request: t.Request}
	f.save(ctx)
	if !f.up.Load() {
		return ErrRestart
	}

	f.boot.judged = false // the boot may have ended just now, and judgeBoot would credit the node's recovery to the trial's publication
	_, err := f.goBack(ctx, t)
	return err
}

// goBack applies the kept publication until that succeeds, and ends the turn once the node is as healthy as before. A node that does not
// recover keeps its turn, which stops the others, and may use it for any publication that it has not refused.
func (f *Follower) goBack(ctx context.Context, t *Trial) (occupied bool, err error) {
	if !f.returned && f.returning.due() {
		f.tell()
		err := f.Machine.Apply(ctx, f.Memory.Kept.ID, true)
		if errors.Is(err, ErrRestart) {
			return true, err
		}
		f.returned = f.returning.note(err, time.Minute)
		if err != nil {
			f.Logger.Warn("this node cannot roll back yet", "error", err)
		}
		f.check(ctx)
	}

	failures := t.counting(f.failures)
	if !f.returned {
		failures = append(failures, readiness.Failure{Component: "rollback", Shared: true})
	}
	switch f.health.judge(failures, t.Limit) {
	case pending:
		return true, nil
	case healthy:
		t.Phase, f.unsettled = PhaseReturned, true
		f.release()
		f.save(ctx)
		return false, nil
	default:
		f.release()
		f.look(ctx)
		return f.Memory.refuses(f.view.Newest.ID), nil
	}
}

// release gives the servers' lock back, if the node holds it.
func (f *Follower) release() {
	if f.unlock != nil {
		f.unlock()
		f.unlock = nil
	}
}
