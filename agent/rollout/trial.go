package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/health/readiness"
	"rekindle/agent/status/reasons"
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

	f.askCloud(ctx)
	if err := f.lockFor(ctx, granted); err != nil { // the turn goes back, because the node that is down may need it
		f.wish.retry.Record(err, firstRetry, firstRetry)
		f.wish.request, f.wish.why = nil, reasons.Message(err)
		return nil
	}

	before, p := f.Memory, f.view.Newest
	f.Memory.push(f.newTrial(p, granted))
	f.health = watch{}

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
	case errors.Is(err, ErrUnchanged) && !errors.Is(err, apply.ErrUnwritable):
		f.Memory, f.unsettled = before, true
		f.Memory.pause(p.ID, HoldUnusable, reasons.Message(err))
		f.release()
		f.save(ctx)
		f.cannotUse(err)
		return nil
	}

	f.check(ctx)
	f.Memory.Trial.GivenUp = errors.Is(err, apply.ErrNoRestartLock) && !isCertain(err)
	return f.fail(ctx, reasons.Message(err), isCertain(err))
}

// newTrial returns the trial of the prepared publication. It notes what fails already.
func (f *Follower) newTrial(p assets.Publication, granted *Request) *Trial {
	change := f.wish.change
	t := &Trial{Publication: p, Phase: PhaseTrying, Request: granted, Exempt: components(f.failures), Limit: change.Limit,
		Touches: change.Touches, MovesData: change.MovesData, Hopeless: components(certain(f.failures))}
	f.noteProbes(t)
	if f.isFirst(p) {
		t.Soak = change.Rollout.Soak
	}
	if down := essential(f.failures); len(down) > 0 && down[0].Shared {
		t.Excused = components(down)
		t.Exempt = components(without(f.failures, t.Excused...))
	}

	if last := f.Memory.Trial; last != nil && last.ID == p.ID {
		// Two failures convict a publication only if the node was healthy before each.
		t.Second, t.Exempt = last.Phase == PhaseReturned && len(last.Excused) == 0, last.Exempt
		if last.GivenUp {
			t.Second = last.Second
		}
	}
	if t.Second {
		t.Excused = nil
	}
	return t
}

// lockFor takes the servers' lock for a turn. The server that held this one up may have refused the publication meanwhile.
func (f *Follower) lockFor(ctx context.Context, granted *Request) error {
	f.release()
	f.sparesEtcd = f.wish.change.SparesEtcd
	unlock, err := f.Cluster.Lock(ctx, granted.What)
	if err != nil {
		return err
	}
	f.unlock = unlock
	if !f.self.Server {
		return nil
	}

	view, err := f.Cluster.Look(ctx, "")
	if why := view.Record.refusal(granted.Publication, f.self.Role); err == nil && why != "" {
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
	case reasons.ConfigInvalid, reasons.PlanInvalid, reasons.AssetMissing, reasons.ManifestSignatureInvalid, reasons.UnitFailed,
		reasons.AgentTooOld:
		return true
	}
	return errors.Is(err, apply.ErrUnwritable)
}

// judge acts on the node's health. occupied means that the node cannot turn to another publication yet.
func (f *Follower) judge(ctx context.Context) (occupied bool, err error) {
	t := f.Memory.Trial
	phase := f.Memory.phase()
	bootsAnother := t != nil && f.boot.judged && f.boot.with.ID != t.ID
	switch {
	case phase == PhaseTrying, phase == PhasePassed && !bootsAnother:
		return f.judgeTrial(ctx, t)
	case f.boot.judged:
		err = f.judgeBoot(ctx)
		return f.boot.judged || f.InTurn(), err
	case phase == PhaseReturning:
		return f.goBack(ctx, t)
	}
	return f.judgeKept(ctx)
}

// judgeTrial passes or fails a trial. A node that has passed does not go back for an outage, or that would undo a wave.
// One that has never been healthy with the publication goes back too, because the publication may be what prolongs its outage.
func (f *Follower) judgeTrial(ctx context.Context, t *Trial) (occupied bool, err error) {
	up := f.up.Load()
	if up && f.boot.judged {
		f.endBoot()
	}
	if f.self.Server && !t.Served && !slices.ContainsFunc(f.failures, mayStopEtcd) {
		t.Served = true
		f.save(ctx)
	}

	failures := t.counting(f.failures)
	f.health.inTurn = t.Phase == PhaseTrying
	found := f.health.judge(failures, t.Limit)
	neverHealthy := t.Phase == PhaseTrying || len(t.Excused) > 0 && len(f.owing()) > 0
	switch {
	case up && f.wayBackIsOver(t, failures):
		f.endWayBack(ctx)
	case found == broken, found == doubtful && (neverHealthy || up && f.failsAlone(ctx, failures)):
		onTrial := t.Phase == PhaseTrying || !f.isStable(t.Publication)
		err = f.fail(ctx, explain(failures), found == broken && (onTrial || f.health.sure))
	case found == doubtful && !up:
		return true, f.tryAnother(ctx, failures, found)
	case t.Phase == PhaseTrying && f.isCorrected(ctx, t, failures):
		err = f.yield(ctx, t, failures)
	case t.Phase == PhaseTrying && found == healthy:
		f.Logger.Info("this node is healthy with the publication", "publication", t.String())
		t.Phase, t.Request, t.Until = PhasePassed, nil, time.Now().Add(wayBackFor)
		f.unsettled, f.wish = true, wish{}
		f.doubtTrial(t)
		if t.MovesData && len(t.Excused) == 0 {
			f.endWayBack(ctx)
		}
		f.release()
		f.save(ctx)
	}
	return f.InTurn() || !up, err
}

// mayStopEtcd reports whether a failure may mean that this node's etcd does not run as planned.
func mayStopEtcd(f readiness.Failure) bool {
	return f.Component == componentBoot || strings.Contains(f.Component, "etcd")
}

// counting returns the failures that count in the trial's phase. No exemption covers a failure that has become certain.
func (t *Trial) counting(failures []readiness.Failure) []readiness.Failure {
	if worse := without(certain(failures), t.Hopeless...); len(worse) > 0 {
		return worse
	}
	if t.Phase != PhasePassed {
		failures = without(failures, t.Excused...)
	}
	return without(failures, t.Exempt...)
}

// isStable reports whether the node's kind has got as far as a publication.
func (f *Follower) isStable(p assets.Publication) bool {
	r := f.view.Record
	return r.position(p.Short()) >= 0 && !r.later(p.Short(), r.stableOf(f.self.kind()))
}

// release gives the servers' lock back, if the node holds it.
func (f *Follower) release() {
	if f.unlock != nil {
		f.unlock()
		f.unlock = nil
	}
}
