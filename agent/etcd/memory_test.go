package etcd

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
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

// A member that reported its disk as lost and then recovered gets the full grace period when its instance is terminated later.
func TestGoneTimerRestartsAfterRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		states := gone()
		r := &Reconciler{Query: Queries{Instances: func(context.Context, []string) (Instances, error) { return *states, nil }}}
		record := cluster(1, "a", "b")
		b := record.Named("b")
		b.Lost = "disk"
		r.goneFor("main", *b)
		time.Sleep(time.Hour)
		if r.instances(t.Context(), "main", record); r.goneFor("main", *b) != time.Hour {
			t.Error("the timer restarted while the member was lost")
		}
		b.Lost = ""
		r.instances(t.Context(), "main", record)
		states = gone(b.Instance)
		if !r.instances(t.Context(), "main", record).Recent[b.Instance] {
			t.Error("the member does not count as recently gone, so a restore would not wait for its volume")
		}
	})
}

// A terminated instance is remembered for as long as it is queried, and is forgotten a day after the last query.
func TestAbsencesAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &account{states: map[string]types.InstanceStateName{"i-self": "running", "i-x": "terminated", "i-y": "terminated"}}
		s := &InstanceStates{Self: "i-self", Describe: a.describe}
		ids := []string{"i-x", "i-y", "i-missing"}
		for range 4 {
			if states, err := s.Query(t.Context(), ids); err != nil || !states.Terminated["i-x"] {
				t.Fatalf("%+v, %v", states, err)
			}
			delete(a.states, "i-x")
			ids = ids[:1]
			time.Sleep(forgetAfter - time.Minute)
		}
		if len(s.own.missing) != 1 {
			t.Errorf("remembered: %v, want only i-x", s.own.missing)
		}
	})
}
