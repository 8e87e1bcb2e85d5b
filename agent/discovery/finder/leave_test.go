package finder

import (
	"context"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// systemd is a fake that reports whether the machine is shutting down.
type systemd struct {
	apply.Units
	stopping bool
}

func (s systemd) Stopping(context.Context) (bool, error) { return s.stopping, nil }

type left int

func (l *left) Leave(context.Context) error { *l++; return nil }

// A node leaves gossip when its machine shuts down, and not when its agent is restarted.
func TestDepart(t *testing.T) {
	for _, stopping := range []bool{true, false} {
		f := newFinder(t, store.NewDir(t.TempDir()), awstest.Instances(nil))
		f.Units = systemd{stopping: stopping}
		var g left
		f.leaveOnShutdown(&g)
		if (g == 1) != stopping {
			t.Errorf("the machine stops: %t, the node left %d times", stopping, g)
		}
	}
}

// A master that is about to be terminated advertises Leaving while its API server is still healthy. It reverts if the instance stays.
func TestEndingMaster(t *testing.T) {
	f := newFinder(t, store.NewDir(t.TempDir()), awstest.Instances(nil))
	f.Want, f.failures, f.wake = func() *plan.Plan { return new(plan.Plan) }, failureCounts{}, make(chan struct{}, 1)
	for _, ending := range []bool{false, true, true, false} {
		f.Aside.Set(ending, nil)
		want := peer.Healthy
		if ending {
			want = peer.Leaving
		}
		if now := f.checkSelf(t.Context()); now.API != want || f.self.API != want {
			t.Errorf("ending %t: it says %q", ending, now.API)
		}
	}
}
