package rollout

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/readiness"
)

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
			if ended := err == nil && time.Since(start) < 2*settleTime; ended != ending {
				t.Errorf("ending %t: got %v after %s, want only an ending node to go on without a pod", ending, err, time.Since(start))
			}
		})
	}
}

func TestServerThatHasRetiredTakesNoTurn(t *testing.T) {
	r, n := newServer(t)
	n.Want.Etcd = []plan.Etcd{{Name: "main"}}
	r.Ending.Store(true)
	r.Aside.Set(true, nil)
	if _, err := r.RestartLock(n).Take(t.Context(), []string{"etcd-main.service"}); !errors.Is(err, ErrQueued) {
		t.Errorf("got %v, want %v", err, ErrQueued)
	}
}
