package lifecycle

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rekindle/agent/config"
)

// openIn makes Auto Scaling refuse all results for a while.
func (i *instance) openIn(d time.Duration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.opens = time.Now().Add(d)
}

func (s *scene) member() Member {
	return Member{Clients: s.node.Clients, Instance: "i-1", Group: "minions", Hooks: hooks}
}

// accepted returns the actions since the last call that Auto Scaling has not refused.
func (s *scene) accepted() string {
	return strings.TrimSpace(strings.ReplaceAll(s.actions(), "refused", ""))
}

func TestHooksThatOpenLate(t *testing.T) {
	const up, down = "CompleteLifecycleAction minions up", "CompleteLifecycleAction minions down"
	for name, c := range map[string]struct {
		state string
		opens time.Duration
		want  string
	}{
		"a launch":                       {"InService", time.Minute, up},
		"a termination":                  {"Terminated", 45 * time.Second, down},
		"an hour of deregistration":      {"Terminated", time.Hour, down},
		"a return to the warm pool":      {"Warmed:Stopped", 5 * time.Minute, down},
		"a termination in the warm pool": {"Warmed:Terminated", 2 * time.Minute, down},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, hooks, func(s *scene) {
				s.openIn(c.opens)
				s.set(groupKey, c.state)
				if c.want == up {
					s.Recorder.Ready()
				} else {
					s.Recorder.Fail(errPassing) // the launch hook is left alone
				}
				time.Sleep(c.opens + 2*closedPause)
				if heard := s.accepted(); strings.Count(heard, "Complete") != 1 || !strings.HasSuffix(heard, c.want) {
					t.Errorf("the group accepted %q, want %q", heard, c.want)
				}
			})
		})
	}
}

// An agent that restarts on an instance in service asks once, because no hook will open.
func TestRestartsDoNotWaitForTheHook(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		time.Sleep(time.Minute)
		s.actions()

		s.openIn(24 * time.Hour)
		s.Spawn(func(ctx context.Context) { (&Launch{Base: s.Base}).Run(ctx, s.node.Cloud(), hooks.LaunchHook, false) })
		time.Sleep(time.Hour)
		s.want("the next agent", s.actions(), "refused")
	})
}

// The hook that opens when the instance goes into service must wait for the node.
func TestPoolHookEndsWithThePool(t *testing.T) {
	play(t, config.Lifecycle{}, func(s *scene) {
		n := s.node.Copy()
		n.Config.Lifecycle = hooks
		s.set(groupKey, "Warmed:Running")
		s.openIn(time.Minute)
		s.Spawn(func(ctx context.Context) {
			s.launch.completePoolHook(ctx, n.Cloud(), n.Config.Lifecycle.LaunchHook, s.instance)
		})

		time.Sleep(time.Minute - time.Millisecond)
		s.set(groupKey, "InService")
		time.Sleep(time.Hour)
		s.want("in service", s.accepted(), "")
	})
}

// While the state is unknown, the open hook may be the one of the way into service.
func TestPoolHookWaitsForAKnownState(t *testing.T) {
	for state, want := range map[string]string{"InService": "", "Warmed:Running": "CompleteLifecycleAction minions up"} {
		play(t, config.Lifecycle{}, func(s *scene) {
			s.set(groupKey, "")
			s.Spawn(func(ctx context.Context) {
				s.launch.completePoolHook(ctx, s.node.Cloud(), hooks.LaunchHook, s.instance)
			})
			time.Sleep(time.Minute)
			s.want("unknown", s.actions(), "")

			s.set(groupKey, state)
			time.Sleep(time.Minute)
			s.want(state, s.actions(), want)
		})
	}
}

func TestStateThatAppearsLate(t *testing.T) {
	for appears, want := range map[time.Duration]string{20 * time.Second: "Warmed:Stopped", time.Hour: ""} {
		play(t, config.Lifecycle{}, func(s *scene) {
			s.set(groupKey, "")
			timer := time.AfterFunc(appears, func() { s.set(groupKey, "Warmed:Stopped") })
			defer timer.Stop()
			s.want("the state", awaitState(s.Context(), s.instance), want)
		})
	}
}

func TestUnbooted(t *testing.T) {
	for name, c := range map[string]struct {
		state          string
		hasPods, boots bool
		after          time.Duration // zero: never
	}{
		"in service":                 {state: "InService"},
		"in the pool":                {state: "Warmed:Running"},
		"terminated in the pool":     {state: "Warmed:Terminated", hasPods: true, after: 30 * time.Second},
		"the first boot fails":       {state: "Terminated", after: 30 * time.Second},
		"the agent cannot restart":   {state: "Terminated", hasPods: true, after: bootGrace + 30*time.Second},
		"the agent restarts in time": {state: "Terminated", hasPods: true, boots: true},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, config.Lifecycle{}, func(s *scene) {
				var booted atomic.Bool
				s.set(groupKey, c.state)
				s.Spawn(Unbooted{Metadata: s.instance, HasPods: c.hasPods, Booted: booted.Load, Logger: s.Logger, HoldBack: s.memory.HoldBack,
					Member: func(context.Context) (Member, error) { return s.member(), nil }}.Run)

				if c.after == 0 {
					time.Sleep(time.Minute)
					booted.Store(c.boots)
					time.Sleep(time.Hour)
					s.want("the group heard", s.actions(), "")
					return
				}
				time.Sleep(c.after - 31*time.Second)
				s.want("before", s.actions(), "")
				time.Sleep(31 * time.Second)
				s.want("after", s.actions(), "CompleteLifecycleAction minions down")
			})
		})
	}
}

// A master leaves etcd only if its group has decided to end it, and waits for the hook.
func TestWhoLeavesEtcd(t *testing.T) {
	for name, c := range map[string]struct {
		hooks     config.Lifecycle
		key, text string
		want      string
	}{
		"a termination":       {hooks, groupKey, "Terminated", "leaves, terminated true"},
		"the warm pool":       {hooks, groupKey, "Warmed:Stopped", "leaves, terminated false"},
		"no hook":             {config.Lifecycle{Drain: time.Minute}, groupKey, "Terminated", "stays"},
		"a spot interruption": {hooks, spotKey, `{"action": "stop", "time": "2000-01-01T00:02:00Z"}`, "stays"},
	} {
		playAs(t, true, c.hooks, func(s *scene) {
			s.set(c.key, c.text)
			time.Sleep(10 * time.Minute)

			got := "stays"
			if terminated := s.left.Load(); terminated != nil {
				got = fmt.Sprint("leaves, terminated ", *terminated)
			}
			s.want(name, got, c.want)
		})
	}
}
