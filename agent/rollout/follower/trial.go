package follower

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
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/reasons"
)

// beginTrial uses the node's turn to try the newest publication. The node may have waited for long, so it reads and plans again first.
func (f *Follower) beginTrial(ctx context.Context) error {
	granted := f.next.request
	if len(f.failures) > 0 && time.Since(f.downSince) < 2*watch.SettleTime {
		return nil // a component that fails only for a moment must not be exempt from the trial
	}
	f.Notify(true)
	if err := f.prepareNewest(ctx); err != nil || f.owed != 0 || f.next.request != granted {
		return err
	}

	f.noteReachable(ctx)
	if err := f.lockFor(ctx, granted); err != nil { // the turn goes back, because the node that is down may need it
		f.next.retry.Record(err, firstRetry, firstRetry)
		f.next.request, f.next.why = nil, reasons.Message(err)
		return nil
	}

	before, p := f.Memory, f.view.Newest
	f.Memory.Push(f.newTrial(p, granted))
	f.health = watch.Watch{}

	f.Logger.Info("this node tries a publication", "publication", p.String(), "changes", granted.What)
	err := fmt.Errorf("the node cannot write %s; %w", memory.Path, ErrUnchanged)
	if f.save(ctx) {
		f.showStatus()
		err = f.Machine.Apply(ctx, p.ID, false)
	}
	switch {
	case err == nil || ctx.Err() != nil:
		return nil
	case errors.Is(err, ErrRestart):
		return err
	case errors.Is(err, ErrUnchanged) && !errors.Is(err, apply.ErrUnwritable):
		f.Memory, f.unsettled = before, true
		f.pause(p.ID, record.HoldUnusable, reasons.Message(err))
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
func (f *Follower) newTrial(p assets.Publication, granted *record.Request) *memory.Trial {
	change := f.next.change
	t := &memory.Trial{
		Publication:   p,
		Phase:         memory.PhaseTrying,
		Request:       granted,
		Exempt:        watch.Components(f.failures),
		Limit:         change.Limit,
		Touches:       change.Touches,
		MovesData:     change.MovesData,
		CertainBefore: watch.Components(watch.Certain(f.failures)),
	}
	f.noteProbes(t)
	if f.isFirst(p) {
		t.Soak = change.Rollout.Soak
	}
	if down := watch.Essential(f.failures); len(down) > 0 && down[0].Shared {
		t.Excused = watch.Components(down)
		t.Exempt = watch.Components(watch.Without(f.failures, t.Excused...))
	}

	if last := f.Memory.Trial; last != nil && last.ID == p.ID {
		// Two failures refuse a publication only if the node was healthy before each.
		t.Second, t.Exempt = last.Phase == memory.PhaseReturned && len(last.Excused) == 0, last.Exempt
		if last.GivenUp {
			t.Second = last.Second
		}
	}
	if t.Second {
		t.Excused = nil
	}
	return t
}

// lockFor takes the servers' lock for a turn, and reads the record again. The lock's last holder may have refused the publication
// meanwhile.
func (f *Follower) lockFor(ctx context.Context, granted *record.Request) error {
	f.release()
	unlock, err := f.Cluster.Lock(ctx, granted.What, f.next.change.SparesEtcd)
	if err != nil {
		return err
	}
	f.unlock = unlock
	if !f.self.Server {
		return nil
	}

	view, err := f.Cluster.Look(ctx, "")
	if why := view.Record.WhyRefused(granted.Publication, f.self.Role); err == nil && why != "" {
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
	phase := f.Memory.Phase()
	bootsAnother := t != nil && f.boot.underway && f.boot.with.ID != t.ID
	switch {
	case phase == memory.PhaseTrying, phase == memory.PhasePassed && !bootsAnother:
		return f.judgeTrial(ctx, t)
	case f.boot.underway:
		err = f.judgeBoot(ctx)
		return f.boot.underway || f.InTurn(), err
	case phase == memory.PhaseReturning:
		return f.goBack(ctx, t)
	}
	return f.judgeKept(ctx)
}

// judgeTrial passes or fails a trial. A node that has passed does not go back during an outage, because that would undo a whole
// wave. A node that has never been healthy with the publication does go back, because the publication may prolong the outage.
func (f *Follower) judgeTrial(ctx context.Context, t *memory.Trial) (occupied bool, err error) {
	up := f.up.Load()
	if up && f.boot.underway {
		f.endBoot()
	}
	if f.self.Server && !t.Served && !slices.ContainsFunc(f.failures, mayStopEtcd) {
		t.Served = true
		f.save(ctx)
	}

	failures := counting(t, f.failures)
	f.health.InTurn = t.Phase == memory.PhaseTrying
	found := f.health.Judge(failures, t.Limit)
	neverHealthy := t.Phase == memory.PhaseTrying || len(t.Excused) > 0 && len(f.owing()) > 0
	blamesPublication := func() bool { return neverHealthy || up && f.failsAlone(ctx, failures) } // it may read the store

	switch {
	case up && f.wayBackIsOver(t, failures):
		f.endWayBack(ctx)
	case found == watch.Broken, found == watch.Unclear && blamesPublication():
		onTrial := t.Phase == memory.PhaseTrying || !f.isStable(t.Publication)
		err = f.fail(ctx, watch.Explain(failures), found == watch.Broken && (onTrial || f.health.Sure))
	case found == watch.Unclear && !up:
		return true, f.tryAnother(ctx, failures, found)
	case t.Phase == memory.PhaseTrying && f.isCorrected(ctx, t, failures):
		err = f.endForCorrection(ctx, t, failures)
	case t.Phase == memory.PhaseTrying && found == watch.Healthy:
		f.Logger.Info("this node is healthy with the publication", "publication", t.String())
		t.Phase, t.Request, t.Until = memory.PhasePassed, nil, time.Now().Add(record.WayBackFor)
		f.unsettled, f.next = true, nextChange{}
		f.noteUnproved(t)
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
func counting(t *memory.Trial, failures []readiness.Failure) []readiness.Failure {
	if worse := watch.Without(watch.Certain(failures), t.CertainBefore...); len(worse) > 0 {
		return worse
	}
	if t.Phase != memory.PhasePassed {
		failures = watch.Without(failures, t.Excused...)
	}
	return watch.Without(failures, t.Exempt...)
}

// isStable reports whether a publication, or a later one, is stable for the node's kind.
func (f *Follower) isStable(p assets.Publication) bool {
	r := f.view.Record
	return r.Position(p.Short()) >= 0 && !r.Later(p.Short(), r.StableOf(f.self.Kind()))
}

// release gives the servers' lock back, if the node holds it.
func (f *Follower) release() {
	if f.unlock != nil {
		f.unlock()
		f.unlock = nil
	}
}

// pause begins the next pause after a failed turn.
func (f *Follower) pause(id string, held record.Hold, why string) {
	pause := &f.Memory.Pause
	if pause.Publication != id {
		*pause = memory.Pause{Publication: id}
	}
	pause.Held, pause.Why = held, why
	pause.Pause(time.Now(), firstRetry, lastRetry)
}
