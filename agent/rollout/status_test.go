package rollout

import (
	"context"
	"path/filepath"
	"testing"

	"rekindle/agent/node"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// A restart that a server has postponed is a warning in the status file, except while a turn restarts the server anyway.
func TestPostponedRestartIsNotShownInTurn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "status.json")
	recorder := status.NewRecorder(path, "v1", nil)
	t.Cleanup(func() { _ = recorder.Close() })
	r := &Coordinator{Base: &node.Base{Recorder: recorder}}
	r.queued.Store(new("another master restarts"))

	for _, inTurn := range []bool{false, true, false} {
		r.Follower = &follower.Follower{Save: func(context.Context, memory.Memory) error { return nil }}
		if inTurn {
			r.Follower.Memory.Trial = &memory.Trial{Phase: memory.PhaseTrying}
		}
		r.Follower.Choose(t.Context(), record.View{}, choice.Node{})
		r.show(follower.Status{Warnings: map[reasons.Reason][]string{}})
		got, err := status.Read(path)
		if err != nil {
			t.Fatal(err)
		}
		if warns := len(got.Warnings) == 1 && got.Warnings[0].Reason == reasons.TurnAwaited; warns == inTurn {
			t.Errorf("in a turn: %t, and the warnings are %+v", inTurn, got.Warnings)
		}
	}
}
