package etcd

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The timer of a dead member runs while the record lists the member, and is dropped after that.
func TestGoneTimersAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Reconciler{Query: Queries{Instances: func(_ context.Context, ids []string) (Instances, error) { return *gone(ids...), nil }}}
		for i := range 100 {
			name := fmt.Sprint("m", i)
			states := r.instances(t.Context(), "main", cluster(1, "a", name))
			if !states.Recent["i-"+name] || states.Recent["i-a"] != (i == 0) {
				t.Fatalf("after %d replacements, recently gone: %v", i, states.Recent)
			}
			time.Sleep(volumesWithin)
		}
		if timers := r.own.clusters["main"].gone; len(timers) != 2 {
			t.Errorf("%d timers for a record with 2 members", len(timers))
		}
	})
}
