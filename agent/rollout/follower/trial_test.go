package follower

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/reasons"
)

// alone is a master that gets every turn that it asks for. The second publication breaks its API server.
type alone struct {
	runs   string
	outage bool
	sound  bool  // the second publication works after all
	locked error // why it cannot get the servers' lock
	last   record.NodeReport

	waits    bool // it gets no turn
	prepared int
	attempts []error // what the next applies of the second publication return

	status Status
	during []Status // the status while each Apply ran
}

func (a *alone) Prepare(context.Context, string) (Change, error) {
	a.prepared++
	return Change{What: "kube-apiserver.yaml", Rollout: config.Default().Rollout, Limit: time.Minute}, nil
}

func (a *alone) Apply(_ context.Context, id string, back bool) (err error) {
	a.runs, a.during = id, append(a.during, a.status)
	if !back && len(a.attempts) > 0 {
		err, a.attempts = a.attempts[0], a.attempts[1:]
	}
	return err
}

func (a *alone) Check(context.Context) (failures []readiness.Failure) {
	if a.outage {
		failures = append(failures, readiness.Failure{Component: "etcd main", Shared: true})
	}
	if a.outage || a.runs == numbered(2).ID && !a.sound {
		failures = append(failures, readiness.Failure{Component: "pod kube-apiserver"})
	}
	return failures
}

func (a *alone) Look(context.Context, string) (record.View, error) {
	return record.View{Newest: numbered(2)}, nil
}

func (a *alone) Lock(context.Context, string, bool) (func(), error) { return func() {}, a.locked }

func (a *alone) Settle(context.Context, ...string) error { return nil }

func (a *alone) Report(_ context.Context, r record.NodeReport, _ record.View) record.Answer {
	a.last = r
	return record.Answer{Granted: r.Request != nil && !a.waits}
}

// restarted returns the Follower of an agent that has started with a memory, and has not ended its boot yet.
func (a *alone) restarted(ctx context.Context, m memory.Memory) *Follower {
	f := &Follower{Machine: a, Cluster: a, Memory: m, Logger: slog.New(slog.DiscardHandler),
		Save: func(context.Context, memory.Memory) error { return nil }}
	a.runs = f.Choose(ctx, record.View{Newest: numbered(2)}, choice.Node{Role: "master", Server: true, Running: true})
	for _, p := range []assets.Publication{numbered(1), numbered(2)} {
		if p.ID == a.runs {
			f.Loaded(p, "i-1", time.Minute)
		}
	}
	return f
}

// follower returns the Follower of a node that runs the first publication.
func (a *alone) follower(ctx context.Context) *Follower {
	f := a.restarted(ctx, memory.Memory{Kept: numbered(1)})
	f.Up()
	return f
}

// Preparing an upgrade reads hundreds of megabytes, so a node that waits for its turn does not repeat it at every resync.
func TestPreparesOnceWhileItWaits(t *testing.T) {
	a := &alone{runs: numbered(1).ID, waits: true}
	f := a.follower(t.Context())
	for range 5 {
		f.Notify(false)
		if _, err := f.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if a.prepared != 1 || a.last.Request == nil {
		t.Errorf("it has prepared %d times and reports %+v, want once, and a request", a.prepared, a.last)
	}
}

// A publication that is tried while etcd has no quorum proves nothing. The master goes back once the outage no longer hides the fault.
func TestAnOutageHidesNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &alone{runs: numbered(1).ID, outage: true}
		f := a.follower(t.Context())
		steps := func() {
			for range 600 {
				if _, err := f.Step(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
		}

		steps()
		if a.runs != numbered(2).ID || a.last.Runs != numbered(1).Short() || a.last.Refused != nil {
			t.Errorf("during the outage it runs %s and reports %+v, want the second publication, and no word about it", a.runs, a.last)
		}
		a.outage = false
		steps()
		if a.runs != numbered(1).ID || a.last.Refused == nil {
			t.Errorf("afterwards it runs %s and reports %+v, want the first publication, and a refusal", a.runs, a.last)
		}
	})
}

// Another master's failure says nothing about a publication, and does not hide what this master has found.
func TestRestartThatIsGivenUpIsNoEvidence(t *testing.T) {
	givenUp, unclear := apply.ErrNoRestartLock, errors.New("a time-out")
	certain := reasons.Fail(reasons.UnitFailed, "", errors.New("a unit has failed"))
	for _, c := range []struct {
		attempts []error
		refused  bool
	}{
		{attempts: []error{givenUp, givenUp, givenUp}},
		{attempts: []error{givenUp, unclear}},
		{attempts: []error{unclear, givenUp}},
		{attempts: []error{unclear, givenUp, unclear}, refused: true},
		{attempts: []error{errors.Join(certain, givenUp)}, refused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &alone{runs: numbered(1).ID, sound: true, attempts: c.attempts}
			f := a.follower(t.Context())
			for range 600 {
				if _, err := f.Step(t.Context()); err != nil {
					t.Fatal(err)
				}
				forces := f.MustRestart() || f.restartsFreely.Load() || f.unlock != nil
				if f.Memory.Phase() == memory.PhaseReturning && f.Memory.Trial.GivenUp && forces {
					t.Fatalf("after %q the way back may force the restart, want it to wait for the lock", c.attempts)
				}
				time.Sleep(time.Second)
			}

			refused, takes := a.last.Refused != nil, a.runs == numbered(2).ID
			if refused != c.refused || takes == c.refused {
				t.Errorf("after %q it runs %s and reports %+v, want a refusal: %t", c.attempts, a.runs, a.last, c.refused)
			}
		})
	}
}

// A node keeps a new minor version of etcd only if that has run. It must know even if etcd is down by the time that it goes back.
func TestRemembersThatEtcdHasServed(t *testing.T) {
	for _, works := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			a := &alone{runs: numbered(1).ID}
			f := a.follower(t.Context())
			for f.Memory.Phase() != memory.PhaseReturning {
				tries := f.Memory.Phase() == memory.PhaseTrying
				a.outage = tries && (!works || f.Memory.Trial.Served)
				if _, err := f.Step(t.Context()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			if got := f.served.Load(); got != works {
				t.Errorf("got %t, want %t", got, works)
			}
		})
	}
}

// Restarts can take minutes. Meanwhile the status must name the phase, and must not say that the node waits for its turn.
func TestStatusIsCurrentDuringRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &alone{runs: numbered(1).ID, waits: true}
		f := a.follower(t.Context())
		f.Show = func(now Status) { a.status = now }
		for i := range 600 {
			a.waits = i < 3
			if _, err := f.Step(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}

		want := []memory.Phase{memory.PhaseTrying, memory.PhaseReturning}
		if len(a.during) != len(want) {
			t.Fatalf("it applied %d times, want a trial and a return", len(a.during))
		}
		for i, got := range a.during {
			if got.Phase != string(want[i]) || len(got.Warnings[reasons.TurnAwaited]) > 0 {
				t.Errorf("during apply %d the status is %+v, want the phase %s and no wait for a turn", i+1, got, want[i])
			}
		}
	})
}

// An agent that starts again during a trial may end its boot at any step, also just before the one that finds the node broken. The node
// must never accept the publication that it goes back from, or others would take it on its word.
func TestBootDuringTrialNeverAcceptsIt(t *testing.T) {
	const limit = 10 * time.Second
	for _, phase := range []memory.Phase{memory.PhaseTrying, memory.PhasePassed} {
		for upAt := range 2 * int(limit/time.Second) {
			synctest.Test(t, func(t *testing.T) {
				a := &alone{}
				f := a.restarted(t.Context(), memory.Memory{Kept: numbered(1), Trial: &memory.Trial{Publication: numbered(2), Phase: phase, Limit: limit}})
				for i := range 120 {
					if i >= upAt {
						f.Up()
					}
					if _, err := f.Step(t.Context()); errors.Is(err, ErrRestart) {
						f = a.restarted(t.Context(), f.Memory)
					}
					if f.Memory.Kept.ID != numbered(1).ID {
						t.Fatalf("%s, up after %d s: it keeps the bad publication, and reports %+v", phase, upAt, a.last)
					}
					time.Sleep(time.Second)
				}

				if a.runs != numbered(1).ID || a.last.Runs != numbered(1).Short() || a.last.Refused == nil {
					t.Errorf("%s, up after %d s: it runs %s and reports %+v, want the first publication, and a refusal", phase, upAt, a.runs, a.last)
				}
			})
		}
	}
}

// A master that cannot boot the kept publication falls back to the one that it has just left. Its refusal may not have reached the record
// yet, so it must still report it, or the next master would take its turn. After a failure that proved nothing, there is no refusal.
func TestFallbackKeepsTheRefusal(t *testing.T) {
	for _, why := range []string{"", "its scheduler exits"} {
		a := &alone{sound: true}
		f := a.restarted(t.Context(), memory.Memory{Kept: numbered(1), Failed: []string{numbered(1).ID},
			Trial: &memory.Trial{Publication: numbered(2), Phase: memory.PhaseReturning, Why: why}})
		f.Up()
		if _, err := f.Step(t.Context()); err != nil {
			t.Fatal(err)
		}

		if a.last.Runs != numbered(2).Short() || a.last.Request != nil || (a.last.Refused != nil) != (why != "") {
			t.Errorf("after the refusal %q it reports %+v, want the second publication, no request, and that refusal", why, a.last)
		}
	}
}

// A master that has passed, and is broken when its boot ends, may have to wait for the lock. Meanwhile the others must see that it is down.
func TestBootEndsWhileTheReturnWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &alone{locked: errors.New("another master restarts")}
		f := a.restarted(t.Context(), memory.Memory{Kept: numbered(1), Trial: &memory.Trial{Publication: numbered(2), Phase: memory.PhasePassed, Limit: time.Minute}})
		for range 2 {
			if _, err := f.Step(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			f.Up()
		}

		if a.last.Runs != numbered(2).Short() || !a.last.Down {
			t.Errorf("it reports %+v, want the second publication, and that it is down", a.last)
		}
	})
}

// queued is a master that waits for the servers' lock. Afterwards the store has another record, or does not answer.
type queued struct {
	alone
	record record.Record
	err    error

	locks, unlocks, settles int
}

func (q *queued) Lock(context.Context, string, bool) (func(), error) {
	q.locks++
	return func() { q.unlocks++ }, nil
}

func (q *queued) Look(ctx context.Context, unless string) (record.View, error) {
	if q.locks == 0 {
		return q.alone.Look(ctx, unless)
	}
	return record.View{Newest: numbered(2), Record: q.record}, q.err
}

func (q *queued) Settle(context.Context, ...string) error {
	q.settles += q.locks
	return nil
}

// The server that a master waits for may be going back from the same publication, and its refusal may arrive during that wait.
func TestRefusalDuringTheWaitForTheLock(t *testing.T) {
	refused := record.Record{Publications: []record.Listed{{Publication: numbered(2), Refusals: []record.Refusal{{Role: "etcd", Why: "etcd exits", All: true}}}}}
	for name, q := range map[string]*queued{"refused": {record: refused}, "unknown": {err: errors.New("the store is down")}} {
		f := q.follower(t.Context())
		f.Cluster = q
		for range 3 {
			if _, err := f.Step(t.Context()); err != nil {
				t.Fatal(err)
			}
		}

		if q.runs != numbered(1).ID || f.InTurn() || q.last.Request != nil {
			t.Errorf("%s: it runs %s and reports %+v, want the first publication and no request", name, q.runs, q.last)
		}
		if q.locks != 1 || q.unlocks != 1 || q.settles == 0 {
			t.Errorf("%s: it has locked %d, unlocked %d and then settled %d times, want each once", name, q.locks, q.unlocks, q.settles)
		}
	}
}

func TestAnAgentThatKeepsExitingGoesBack(t *testing.T) {
	a, m := &alone{}, memory.Memory{Kept: numbered(1), Trial: &memory.Trial{Publication: numbered(2), Phase: memory.PhaseTrying}}
	for start := 1; start <= MaxStarts+1; start++ {
		m = a.restarted(t.Context(), m).Memory
		if back := a.runs == numbered(1).ID; back != (start > MaxStarts) {
			t.Errorf("at start %d it runs %s", start, a.runs)
		}
	}
}

// The agents of all masters may start at once within the hour, and fail alike. Their returns must not restart etcd together.
func TestAReturnAtTheAgentsStartNeedsTheLock(t *testing.T) {
	a := &alone{}
	f := a.restarted(t.Context(), memory.Memory{Kept: numbered(1), Trial: &memory.Trial{Publication: numbered(2), Phase: memory.PhasePassed, Limit: time.Minute}})
	for range watch.Crashes {
		_ = f.BootFailed(t.Context(), reasons.Fail(reasons.AssetMissing, "", errors.New("no such secret")))
	}

	f = a.restarted(t.Context(), f.Memory)
	if a.runs != numbered(1).ID || f.restartsFreely.Load() {
		t.Errorf("it boots %s, and restarts without the lock: %t; want the first publication, and the lock", a.runs, f.restartsFreely.Load())
	}
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}
