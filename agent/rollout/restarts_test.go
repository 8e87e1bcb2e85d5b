package rollout

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/rollout/restartlock"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// A dead node's turn expires, even though no single attempt by another node waits that long.
func TestTurnOfTheDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newServer(t)
		if _, err := n.records.Put(t.Context(), restartlock.Key, []byte(`{"holder":"i-dead","nonce":"N","beat":3}`), ""); err != nil {
			t.Fatal(err)
		}
		for began := time.Now(); ; time.Sleep(restartlock.RetryAfter) {
			done, err := r.newLock(n).Take(t.Context(), nil)
			if err == nil {
				if time.Since(began) < store.LeaseDuration {
					t.Errorf("it was taken over after %s, and its holder may live", time.Since(began))
				}
				if err := done(t.Context(), nil); err != nil {
					t.Error(err)
				}
				return
			}
			if time.Since(began) > 10*time.Minute {
				t.Fatal(err)
			}
		}
	})
}

// A node that is ending starts no more pods. Its restart must not wait for one, because its departure waits for the lock.
func TestRestartOfAnEndingServerEndsWithoutANewPod(t *testing.T) {
	for _, ending := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r, n := newServer(t)
			var failures []readiness.Failure
			r.Failures = func(context.Context, *node.Node) []readiness.Failure { return failures }
			done, err := r.newLock(n).Take(t.Context(), []string{"kube-scheduler.yaml"})
			if err != nil {
				t.Fatal(err)
			}

			failures = []readiness.Failure{{Component: readiness.ComponentRuntime, Unknown: true}}
			r.Ending.Store(ending)
			start := time.Now()
			err = done(t.Context(), nil)
			if ended := err == nil && time.Since(start) < 2*watch.SettleTime; ended != ending {
				t.Errorf("ending %t: got %v after %s, want only an ending node to go on without a pod", ending, err, time.Since(start))
			}
		})
	}
}

func TestServerThatRetiresGivesUpItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newServer(t)
		var retired atomic.Bool
		r.Retired = retired.Load
		what := []string{"etcd-main.service"}
		done, err := r.newLock(n).Take(t.Context(), what)
		if err != nil {
			t.Fatal(err)
		}

		retired.Store(true)
		start := time.Now()
		if err := done(t.Context(), nil); !errors.Is(err, restartlock.ErrRetired) || time.Since(start) > time.Second {
			t.Errorf("the turn ends with %v after %s, want %v at once", err, time.Since(start), restartlock.ErrRetired)
		}
		for _, lock := range []apply.RestartLock{r.newLock(n), r.MaintenanceLock(n)} {
			if _, err := lock.Take(t.Context(), what); !errors.Is(err, apply.ErrQueued) {
				t.Errorf("another turn: got %v, want %v", err, apply.ErrQueued)
			}
		}
	})
}

func TestRestartIsNotBlamedForAProbeThatWasSkipped(t *testing.T) {
	r, n := newServer(t)
	finds := func(f readiness.Failure) func(context.Context, *node.Node) []readiness.Failure {
		return func(context.Context, *node.Node) []readiness.Failure { return []readiness.Failure{f} }
	}
	r.Evidence = finds(readiness.Failure{Component: readiness.ComponentPod, Unknown: true, Skipped: true})
	recovered := r.baseline(t.Context(), n)

	r.Failures = finds(readiness.Failure{Component: readiness.ComponentPod})
	if err := recovered(t.Context()); err != nil {
		t.Errorf("got %v, want the probe to be exempt", err)
	}
}

// The agent frees space in a full database even if another master is unhealthy after a restart. Otherwise writes would fail until an
// operator intervenes.
func TestUpkeepWaitsForNoRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newServer(t)
		if err := versions.Mark(t.Context(), n.records, "i-2", "kube-apiserver"); err != nil {
			t.Fatal(err)
		}

		if _, err := r.newLock(n).Take(t.Context(), []string{"etcd-main.service"}); !errors.Is(err, apply.ErrQueued) {
			t.Errorf("a restart does not wait (%v): this test shows nothing", err)
		}
		done, err := r.MaintenanceLock(n).Take(t.Context(), []string{"etcd main"})
		if err != nil {
			t.Fatal(err)
		}
		if err := done(t.Context(), nil); err != nil {
			t.Error(err)
		}
	})
}
