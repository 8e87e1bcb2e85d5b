package rollout

import (
	"errors"
	"testing"

	"rekindle/agent/assets"
)

// A trial that fails in the agent's start goes back by another start, and not by Machine.Apply.
func TestABootThatEndsATrialFallsBack(t *testing.T) {
	r, _ := newServer(t)
	f := r.Follower
	f.Memory = Memory{Kept: assets.Publication{ID: "kept"}, Trial: &Trial{Publication: assets.Publication{ID: "bad"}, Phase: PhaseTrying}}
	if id := f.Choose(t.Context(), View{}, Self{Running: true}); id != "bad" || f.FallsBack() {
		t.Fatalf("got %q and a fallback: %t, want the trial", id, f.FallsBack())
	}
	if err := f.BootFailed(t.Context(), errors.New("no route")); !errors.Is(err, ErrRestart) {
		t.Fatalf("got %v, want ErrRestart", err)
	}

	f = New(r.Base, nil).Follower
	if id := f.Choose(t.Context(), View{}, Self{Running: true}); id != "kept" || !f.FallsBack() {
		t.Errorf("got %q and a fallback: %t, want a fallback on the kept publication", id, f.FallsBack())
	}
}
