package follower

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/internal/sleep"
)

// curedWithin is how soon a node must be healthy after it began to go back, for the return to count as the cure. With a longer time, the
// end of an outage refuses more sound publications. With a shorter one, more nodes have to fail twice.
const curedWithin = 100 * time.Second

// wayBackIsOver reports whether a passed trial can end. A fault that began before the end is judged first.
func (f *Follower) wayBackIsOver(t *memory.Trial, failures []readiness.Failure) bool {
	r := f.view.Record
	wasStable := f.isStable(t.Publication) || r.Position(t.Short()) >= 0 && !r.Later(t.Short(), r.Roles[f.self.Role].Stable)
	switch {
	case t.Phase != memory.PhasePassed:
		return false
	case t.MovesData:
		return !slices.Contains(watch.Components(f.failures), "API server")
	case len(failures) > 0:
		return wasStable && time.Since(t.Until) > 2*t.Limit
	}
	return wasStable && time.Now().After(t.Until)
}

// endWayBack makes the trial's publication the only one that the node has.
func (f *Follower) endWayBack(ctx context.Context) {
	f.Memory.Earlier = nil
	f.keep(ctx, f.Memory.Trial.Publication)
}

// failsAlone reports whether the node or its pods are cut off from a cluster that still works, which rules out an outage.
func (f *Follower) failsAlone(ctx context.Context, failures []readiness.Failure) bool {
	ofNetwork := []string{readiness.ComponentNode, readiness.ComponentPod, readiness.ComponentService}
	if failures[0].Unknown || !slices.Contains(ofNetwork, failures[0].Component) {
		return false
	}
	if time.Since(f.lastAsked) > time.Minute {
		f.lastAsked = time.Now()
		f.Notify(false)
		f.look(ctx)
	}
	return f.view.Record.APIWorkedAfter(f.health.FailingSince.Add(time.Minute))
}

// judgeKept watches a node that has no trial running, for as long as it can take an earlier step back.
func (f *Follower) judgeKept(ctx context.Context) (occupied bool, err error) {
	m := &f.Memory
	f.unsettled = m.Expire() || f.unsettled
	if len(m.Earlier) == 0 {
		return false, nil
	}

	step := m.Earlier[len(m.Earlier)-1]
	failures := watch.Without(f.failures, step.Exempt...)
	if f.health.Judge(failures, step.Limit) != watch.Broken {
		return false, nil
	}
	return f.goFurtherBack(ctx, failures)
}

// goFurtherBack goes back from the kept publication too.
func (f *Follower) goFurtherBack(ctx context.Context, failures []readiness.Failure) (occupied bool, err error) {
	f.release()
	f.Memory.Pop()
	f.save(ctx)
	err = f.fail(ctx, watch.Explain(failures), f.health.Sure)
	return f.InTurn(), err
}

// fail makes the node go back. It refuses the publication unless this is the first attempt, and the cause may lie elsewhere.
func (f *Follower) fail(ctx context.Context, why string, certain bool) error {
	t := f.Memory.Trial
	if t.Phase == memory.PhasePassed && f.up.Load() { // its turn is over, and another server may be restarting
		sparesEtcd := f.self.Server && f.returnSparesEtcd(ctx)
		unlock, err := f.Cluster.Lock(ctx, "its return from publication "+t.Short(), sparesEtcd)
		if err != nil {
			f.Logger.Warn("this node is unhealthy with the publication, and cannot go back yet", "error", err)
			return nil
		}
		f.unlock = unlock
	}

	if t.GivenUp {
		f.release() // the way back may need the same restart, which must wait for a spare member too
		f.Logger.Warn("this node gives its turn back, and tries the publication again later", "publication", t.String(), "error", why)
	} else {
		f.Logger.Error("this node is unhealthy with the publication, and goes back to the previous one", "publication", t.String(), "error", why)
	}

	local := f.failsLocally(why)
	why = fmt.Sprintf("%s was unhealthy with publication %s: %s", f.Instance, t.Short(), why)
	f.pause(t.ID, "", why+"; it tries again after a pause")
	switch {
	case certain && !local, t.Second && !t.GivenUp && !f.isTooOld():
		t.Why = why
	case t.Phase == memory.PhasePassed && len(t.Excused) == 0 && !local:
		t.Suspicion, t.CureBy = why, time.Now().Add(curedWithin)
	}

	runningServer := f.self.Server && f.self.Running
	lacksLock := runningServer && t.Phase == memory.PhasePassed && !f.up.Load()
	t.Unlocked = lacksLock || t.GivenUp
	t.Phase, f.health, f.returned, f.returning = memory.PhaseReturning, watch.Watch{}, false, sleep.Pacer{}
	f.next = nextChange{of: t.ID, request: t.Request}
	if proof := f.Memory.Proof; proof != nil && (proof.Proved == f.Memory.Kept.Short() || f.isStable(f.Memory.Kept)) {
		f.Memory.Proof = nil
	}
	f.Memory.Expire()
	for i := range f.Memory.Earlier { // the return restarts components, so a late fault takes its time again
		f.Memory.Earlier[i].Until = time.Now().Add(record.WayBackFor)
	}
	f.save(ctx)
	if !f.up.Load() {
		return ErrRestart
	}

	f.endBoot() // the boot may have ended just now, and judgeBoot would credit the node's recovery to the trial's publication
	_, err := f.goBack(ctx, t)
	return err
}

// returnSparesEtcd plans the return anew, because a restart of etcd may have been postponed since the turn.
func (f *Follower) returnSparesEtcd(ctx context.Context) bool {
	change, err := f.Machine.Prepare(ctx, f.Memory.Kept.ID)
	return err == nil && change.SparesEtcd
}

// goBack applies the kept publication until that succeeds, and ends the turn once the node is as healthy as before. A node that
// does not recover keeps its turn, which stops the other nodes. It may use the turn for any publication that it has not refused.
func (f *Follower) goBack(ctx context.Context, t *memory.Trial) (occupied bool, err error) {
	if !f.returned && f.returning.Due(time.Now()) {
		f.showStatus()
		err := f.Machine.Apply(ctx, f.Memory.Kept.ID, true)
		if errors.Is(err, ErrRestart) {
			return true, err
		}
		f.returned = f.returning.Record(err, firstRetry, LongestPause(err))
		if err != nil {
			f.Logger.Warn("this node cannot go back yet", "error", err)
		}
		f.check(ctx)
	}

	failures := counting(t, f.failures)
	if !f.returned {
		failures = append(failures, readiness.Failure{Component: "rollback", Shared: true})
	}
	late, limit := t.Request == nil, t.Limit
	if late && len(f.Memory.Earlier) > 0 {
		limit /= 2
	}
	waitsForOthers := f.returned && len(failures) > 0 && failures[0].Shared
	if late && waitsForOthers {
		f.release() // the other servers may have to go back too
	}

	found := f.health.Judge(failures, limit)
	stillCutOff := found == watch.Unclear && late && f.failsAlone(ctx, failures)
	lasts := found == watch.Broken || stillCutOff
	inVain := lasts && f.returned
	switch {
	case found == watch.Pending:
		return true, nil
	case inVain && len(f.Memory.Earlier) > 0:
		return f.goFurtherBack(ctx, failures)
	case inVain && late:
		f.Logger.Warn("going back has not helped, so the cause is not in the publication", "error", watch.Explain(failures))
		f.Memory.Rejected = slices.DeleteFunc(f.Memory.Rejected, func(r memory.Rejection) bool { return !r.Boot })
		f.Memory.Trial = nil
		f.keep(ctx, f.Memory.Kept)
		return false, nil
	case found == watch.Healthy:
		if time.Now().Before(t.CureBy) {
			t.Why = t.Suspicion
		}
		t.Phase, f.unsettled = memory.PhaseReturned, true
		f.release()
		f.save(ctx)
		return false, nil
	default:
		f.release()
		f.look(ctx)
		return f.Memory.Refuses(f.view.Newest.ID), nil
	}
}
