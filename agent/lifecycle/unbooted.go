package lifecycle

import (
	"context"
	"log/slog"
	"time"

	"rekindle/agent/facts"
	"rekindle/internal/sleep"
)

// bootGrace is how long a machine with pods may take to boot after the group has begun to terminate it. A boot that succeeds drains the
// node first. More holds up the termination of a machine whose agent cannot start.
const bootGrace = 3 * time.Minute

// Unbooted completes the termination hook of an instance on which no Watcher runs: one in a warm pool, or one whose boot waits or fails.
// All fields are required.
type Unbooted struct {
	Metadata facts.IMDS
	HasPods  bool        // the machine has booted before, and only the agent starts
	Booted   func() bool // reports whether a Watcher has taken over
	HoldBack func()      // keeps the boot from making this node a member of etcd
	Member   func(context.Context) (Member, error)
	Logger   *slog.Logger
}

// Run returns when a Watcher has taken over, when the hook is completed, or when ctx ends.
func (u Unbooted) Run(ctx context.Context) {
	began := time.Now()
	for sleep.About(ctx, pollInterval) == nil && !u.Booted() {
		state := targetState(ctx, u.Metadata)
		if !terminates(state) {
			continue
		}
		u.HoldBack()
		if mayDrain := u.HasPods && state == stateTerminated; mayDrain && time.Since(began) < bootGrace {
			continue
		}

		member, err := u.Member(ctx)
		if err != nil || member.Hooks.TerminationHook == "" { // the store, which may name it, can be unreachable
			u.Logger.Debug("lifecycle: no termination hook is known", "error", err)
			_ = sleep.About(ctx, lastPause) // the loop ends with ctx
			continue
		}

		hook := member.hook(member.Hooks.TerminationHook, u.Logger)
		hook.opensWithin = terminationOpensWithin
		hook.due = func(context.Context) bool { return !u.Booted() }
		hook.complete(ctx, resultContinue)
		return
	}
}
