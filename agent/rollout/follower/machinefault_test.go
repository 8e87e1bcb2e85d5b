package follower

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/status/reasons"
)

// troubled is a master on which the second publication is sound, and which fails as the test says.
type troubled struct {
	alone
	fails func() []readiness.Failure
	turns []time.Time
}

func (m *troubled) Check(context.Context) []readiness.Failure { return m.fails() }

func (m *troubled) Apply(ctx context.Context, id string, back bool) error {
	if !back {
		m.turns = append(m.turns, time.Now())
	}
	return m.alone.Apply(ctx, id, back)
}

func newTroubled(t *testing.T) (*troubled, *Follower) {
	m := &troubled{alone: alone{sound: true}, fails: func() []readiness.Failure { return nil }}
	f := m.follower(t.Context())
	f.Machine = m
	return m, f
}

// stepFor steps a Follower that hears of a new record all the time, as it does while its own reports change.
func stepFor(t *testing.T, f *Follower, d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		f.Notify(true)
		if _, err := f.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFailedTurnsHaveGrowingPauses(t *testing.T) {
	for _, failure := range []error{ErrUnchanged, apply.ErrNoRestartLock} {
		synctest.Test(t, func(t *testing.T) {
			m, f := newTroubled(t)
			for range 1000 {
				m.attempts = append(m.attempts, failure)
			}
			stepFor(t, f, time.Hour)

			n := len(m.turns)
			if n < 5 || n > 12 || m.turns[n-1].Sub(m.turns[n-2]) < lastRetry || m.last.Refused != nil {
				t.Errorf("%v: got %d turns in an hour and the report %+v, want about ten and no refusal", failure, n, m.last)
			}
		})
	}
}

func TestUnwritablePathEndsTheTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, f := newTroubled(t)
		m.attempts = []error{fmt.Errorf("/srv/shop: %w; %w", apply.ErrUnwritable, ErrUnchanged)}
		stepFor(t, f, 10*time.Minute)

		if len(m.turns) != 1 || m.last.Refused == nil || m.runs != numbered(1).ID {
			t.Errorf("got %d turns and the report %+v, want one turn and a refusal", len(m.turns), m.last)
		}
	})
}

// A disk that is full for a while refuses nothing. One that the publication fills does, when that happens again.
func TestFaultOfTheMachine(t *testing.T) {
	for name, failure := range map[string]readiness.Failure{
		"named":    {Component: readiness.ComponentRuntime, Why: "mkdir /var/lib/x: no space left on device", Certain: true},
		"observed": {Component: readiness.ComponentRuntime, Why: "it exits", Certain: true, MachineFault: true},
	} {
		for _, returns := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				m, f := newTroubled(t)
				start := time.Now()
				m.fails = func() []readiness.Failure {
					full := time.Since(start) > 2*time.Minute && time.Since(start) < 3*time.Minute
					if returns {
						full = m.runs == numbered(2).ID && time.Since(m.turns[len(m.turns)-1]) > 2*time.Minute
					}
					if full {
						return []readiness.Failure{failure}
					}
					return nil
				}
				stepFor(t, f, 20*time.Minute)

				if refused := len(m.last.Refusals()) > 0; refused != returns || (m.runs == numbered(2).ID) == returns || len(m.turns) != 2 {
					t.Errorf("%s, returns: %t: after %d turns it reports %+v", name, returns, len(m.turns), m.last)
				}
			})
		}
	}
}

// A new master that cannot boot the stable publication binds all others, unless its agent is too old for it.
func TestOlderAgentRefusesNothing(t *testing.T) {
	for reason, refuses := range map[reasons.Reason]bool{reasons.ConfigInvalid: true, reasons.AgentTooOld: false} {
		a := &alone{sound: true, waits: true}
		view := record.View{Newest: numbered(2), Record: record.Record{
			Publications: []record.Listed{{Publication: numbered(1)}, {Publication: numbered(2)}},
			Roles:        map[string]record.Role{"master": {Server: true, Stable: numbered(2).Short(), Booted: numbered(1).Short()}}}}
		self := choice.Node{Role: "master", Server: true}
		f := a.restarted(t.Context(), memory.Memory{})

		var err error
		for range watch.Crashes {
			if id := f.Choose(t.Context(), view, self); id != numbered(2).ID {
				t.Fatalf("%s: it boots %s, want the stable publication", reason, id)
			}
			err = f.BootFailed(t.Context(), reasons.Fail(reason, "", errors.New("unknown key")))
		}
		f = a.restarted(t.Context(), f.Memory)
		if id := f.Choose(t.Context(), view, self); !errors.Is(err, ErrRestart) || id != numbered(1).ID {
			t.Fatalf("%s: after %v it boots %s, want the earlier publication", reason, err, id)
		}

		f.Up()
		if _, err := f.Step(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := len(a.last.Refusals()) > 0; got != refuses {
			t.Errorf("%s: it reports %+v, want a refusal: %t", reason, a.last, refuses)
		}
	}
}
