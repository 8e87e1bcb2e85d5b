package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/health/readiness"
	"rekindle/internal/sleep"
)

const (
	// wayBackFor is how long after its turn a node still goes back. A longer time catches later faults. It also keeps more assets on the
	// disk, and makes more nodes go back for a fault of their own.
	wayBackFor = time.Hour
	// maxWaysBack limits the steps that a node or a kind remembers.
	maxWaysBack = 3
	// curedWithin is how soon after it began to go back a node must be healthy for that to count as the cure. With more, the end of an
	// outage convicts more publications. With less, more nodes have to fail twice.
	curedWithin = 100 * time.Second
)

// Step is a change that the node has passed before its last one, and can still take back.
type Step struct {
	From   assets.Publication `json:"from"`
	Until  time.Time          `json:"until"`
	Limit  time.Duration      `json:"limit"`
	Exempt []string           `json:"exempt,omitempty"`
}

// thinned drops one of too many steps. The oldest stays until it has expired, because it lies before all changes of the hour.
func thinned[T any](steps []T, oldestExpired bool) []T {
	switch {
	case len(steps) <= maxWaysBack:
		return steps
	case oldestExpired:
		return steps[1:]
	}
	return slices.Concat(steps[:1], steps[2:])
}

// push begins a trial. The way back from the last one stays.
func (m *Memory) push(next *Trial) {
	if t := m.Trial; m.phase() == PhasePassed {
		m.Earlier = append(slices.Clip(m.Earlier), Step{From: m.Kept, Until: t.Until, Limit: t.Limit, Exempt: t.Exempt})
	}
	m.expire()
	m.Kept, m.Earlier = m.accepted(), thinned(m.Earlier, false)
	m.setTrial(next)
}

// pop puts the kept publication on trial again, with the last step as its way back.
func (m *Memory) pop() {
	at := len(m.Earlier) - 1
	step := m.Earlier[at]
	m.setTrial(&Trial{Publication: m.Kept, Phase: PhasePassed, Until: step.Until, Limit: step.Limit, Exempt: step.Exempt, Served: true})
	m.Kept, m.Earlier = step.From, m.Earlier[:at]
}

// expire forgets the steps whose time is over, and reports whether there were any. A fault that has shown in time can still be judged.
func (m *Memory) expire() bool {
	had := len(m.Earlier)
	m.Earlier = slices.DeleteFunc(slices.Clone(m.Earlier), func(s Step) bool { return time.Since(s.Until) > 2*s.Limit })
	return len(m.Earlier) < had
}

// wayBackIsOver reports whether a trial that has passed can end. A fault that has shown in time is judged first.
func (f *Follower) wayBackIsOver(t *Trial, failures []readiness.Failure) bool {
	r := f.view.Record
	wasStable := f.isStable(t.Publication) || r.position(t.Short()) >= 0 && !r.later(t.Short(), r.Roles[f.self.Role].Stable)
	switch {
	case t.Phase != PhasePassed:
		return false
	case t.MovesData:
		return !slices.Contains(components(f.failures), "API server")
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

// failsAlone reports whether the node or its pods are cut off from a cluster that has gone on working. That is no outage.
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
	return f.view.Record.serves(f.health.failing.Add(time.Minute))
}

// judgeKept watches a node that has no trial running, for as long as it can take an earlier step back.
func (f *Follower) judgeKept(ctx context.Context) (occupied bool, err error) {
	m := &f.Memory
	f.unsettled = m.expire() || f.unsettled
	if len(m.Earlier) == 0 {
		return false, nil
	}

	step := m.Earlier[len(m.Earlier)-1]
	failures := without(f.failures, step.Exempt...)
	if f.health.judge(failures, step.Limit) != broken {
		return false, nil
	}
	return f.goFurtherBack(ctx, failures)
}

// goFurtherBack leaves the kept publication too.
func (f *Follower) goFurtherBack(ctx context.Context, failures []readiness.Failure) (occupied bool, err error) {
	f.release()
	f.Memory.pop()
	f.save(ctx)
	err = f.fail(ctx, explain(failures), f.health.sure)
	return f.InTurn(), err
}

// fail makes the node go back. It refuses the publication unless this is the first attempt, and the cause may lie elsewhere.
func (f *Follower) fail(ctx context.Context, why string, certain bool) error {
	t := f.Memory.Trial
	if t.Phase == PhasePassed && f.up.Load() { // its turn is over, and another server may be restarting
		f.sparesEtcd = f.self.Server && f.returnSparesEtcd(ctx)
		unlock, err := f.Cluster.Lock(ctx, "its return from publication "+t.Short())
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
		f.Logger.Error("this node is unhealthy with the publication and is rolling back", "publication", t.String(), "error", why)
	}

	local := f.failsLocally(why)
	why = fmt.Sprintf("%s was unhealthy with publication %s: %s", f.Instance, t.Short(), why)
	f.Memory.pause(t.ID, "", why+"; it tries again after a pause")
	switch {
	case certain && !local, t.Second && !t.GivenUp && !f.isTooOld():
		t.Why = why
	case t.Phase == PhasePassed && len(t.Excused) == 0 && !local:
		t.Suspicion, t.Verdict = why, time.Now().Add(curedWithin)
	}

	runningServer := f.self.Server && f.self.Running
	lacksLock := runningServer && t.Phase == PhasePassed && !f.up.Load()
	t.Unlocked = lacksLock || t.GivenUp
	t.Phase, f.health, f.returned, f.returning = PhaseReturning, watch{}, false, sleep.Pacer{}
	f.wish = wish{of: t.ID, request: t.Request}
	if doubt := f.Memory.Doubt; doubt != nil && (doubt.Proved == f.Memory.Kept.Short() || f.isStable(f.Memory.Kept)) {
		f.Memory.Doubt = nil
	}
	f.Memory.expire()
	for i := range f.Memory.Earlier { // the return restarts components, so a late fault takes its time again
		f.Memory.Earlier[i].Until = time.Now().Add(wayBackFor)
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

// goBack applies the kept publication until that succeeds, and ends the turn once the node is as healthy as before. A node that does not
// recover keeps its turn, which stops the others, and may use it for any publication that it has not refused.
func (f *Follower) goBack(ctx context.Context, t *Trial) (occupied bool, err error) {
	if !f.returned && f.returning.Due(time.Now()) {
		f.tell()
		err := f.Machine.Apply(ctx, f.Memory.Kept.ID, true)
		if errors.Is(err, ErrRestart) {
			return true, err
		}
		f.returned = f.returning.Record(err, firstRetry, LongestPause(err))
		if err != nil {
			f.Logger.Warn("this node cannot roll back yet", "error", err)
		}
		f.check(ctx)
	}

	failures := t.counting(f.failures)
	if !f.returned {
		failures = append(failures, readiness.Failure{Component: "rollback", Shared: true})
	}
	late, limit := t.Request == nil, t.Limit
	if late && len(f.Memory.Earlier) > 0 {
		limit /= 2
	}
	waitsForOthers := f.returned && len(failures) > 0 && failures[0].Shared
	if late && waitsForOthers {
		f.release() // they may have to go back too
	}

	found := f.health.judge(failures, limit)
	lasts := found == broken || found == doubtful && late && f.failsAlone(ctx, failures)
	inVain := lasts && f.returned
	switch {
	case found == pending:
		return true, nil
	case inVain && len(f.Memory.Earlier) > 0:
		return f.goFurtherBack(ctx, failures)
	case inVain && late:
		f.Logger.Warn("going back has not helped, so the cause is not in the publication", "error", explain(failures))
		f.Memory.Rejected = slices.DeleteFunc(f.Memory.Rejected, func(r Rejection) bool { return !r.Boot })
		f.Memory.Trial = nil
		f.keep(ctx, f.Memory.Kept)
		return false, nil
	case found == healthy:
		if time.Now().Before(t.Verdict) {
			t.Why = t.Suspicion
		}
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
