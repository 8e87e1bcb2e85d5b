package rollout

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
)

// newServer returns the Coordinator of a node with an empty store.
func newServer(t *testing.T) (*Coordinator, Local) {
	b := node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false)
	r := New(b, nil)
	r.Members, r.Failures = &member.Members{Base: b}, func(context.Context, *node.Node) []readiness.Failure { return nil }
	r.Evidence, r.Retired = r.Failures, func() bool { return false }

	n := &node.Node{Inputs: &node.Inputs{Records: store.NewDir(t.TempDir()), Config: *config.Default()}, Want: &plan.Plan{}}
	n.Facts.Instance.ID = "i-1"
	return r, r.On(n)
}

// A trial that fails in the agent's start goes back by another start, and not by Machine.Apply.
func TestABootThatEndsATrialFallsBack(t *testing.T) {
	r, _ := newServer(t)
	f := r.Follower
	f.Memory = memory.Memory{Kept: assets.Publication{ID: "kept"}, Trial: &memory.Trial{Publication: assets.Publication{ID: "bad"}, Phase: memory.PhaseTrying}}
	if id := f.Choose(t.Context(), record.View{}, choice.Node{Running: true}); id != "bad" || f.FallsBack() {
		t.Fatalf("got %q and a fallback: %t, want the trial", id, f.FallsBack())
	}
	if err := f.BootFailed(t.Context(), errors.New("no route")); !errors.Is(err, follower.ErrRestart) {
		t.Fatalf("got %v, want ErrRestart", err)
	}

	f = New(r.Base, nil).Follower
	if id := f.Choose(t.Context(), record.View{}, choice.Node{Running: true}); id != "kept" || !f.FallsBack() {
		t.Errorf("got %q and a fallback: %t, want a fallback on the kept publication", id, f.FallsBack())
	}
}
