package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/aside"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/member"
	"rekindle/agent/node"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

type systemd struct {
	apply.Units
	stopping *atomic.Bool
}

func (s systemd) Stopping(context.Context) (bool, error) { return s.stopping.Load(), nil }

func (s *scene) note(step string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps, step)
}

func (s *scene) step(name string) func(context.Context) error {
	return func(context.Context) error { s.note(name); return nil }
}

func (s *scene) done() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.steps, " ")
}

func (s *scene) parts() Server {
	return Server{
		Announce: s.step("announce"),
		StepAside: func(context.Context, aside.Work) func() {
			s.note("aside")
			return func() { s.note("back") }
		},
		Leave: func(_ context.Context, terminated bool) error {
			s.note("leave")
			if s.behind.Load() {
				return errors.New("the store was away")
			}
			s.left.Store(&terminated)
			return nil
		},
		Save: func(ctx context.Context) (err error) {
			s.note("save")
			if s.behind.Load() {
				return errors.Join(sleep.For(ctx, 17*time.Second), member.ErrBehind)
			}
			for err == nil && s.unsaved.Load() {
				err = sleep.For(ctx, time.Second)
			}
			return err
		},
	}
}

// A master steps aside only when its end is certain and near, because it may be the only one.
func TestWhenAServerStepsAside(t *testing.T) {
	const spot = `{"action": "terminate", "time": "2000-01-01T00:02:00Z"}` // synctest's clock begins two minutes earlier
	for name, c := range map[string]struct {
		hooks       config.Lifecycle
		key, text   string
		soon, later string
	}{
		"its group waits":         {hooks, groupKey, "Terminated", "save announce aside leave save release", ""},
		"its group does not wait": {config.Lifecycle{Drain: time.Minute}, groupKey, "Terminated", "save", ""},
		"a spot interruption":     {hooks, spotKey, spot, "announce save", " aside save release"},
		"a recommendation":        {config.Lifecycle{Drain: time.Minute, DrainOnRebalance: true}, rebalanceKey, "{}", "save", ""},
	} {
		playAs(t, true, c.hooks, func(s *scene) {
			s.set(c.key, c.text)
			time.Sleep(50 * time.Second)
			s.want(name+", soon", s.done(), c.soon)
			time.Sleep(20 * time.Second)
			s.want(name+", later", s.done(), c.soon+c.later)

			s.set(c.key, "")
			time.Sleep(time.Minute)
			if done := s.done(); strings.Count(done, "aside") != strings.Count(done, "back") {
				t.Errorf("%s, withdrawn: got %q, want the master back", name, done)
			}
		})
	}
}

func TestLastVoterKeepsItsInstanceForItsWrites(t *testing.T) {
	playAs(t, true, hooks, func(s *scene) {
		ended := func() string {
			return fmt.Sprint(strings.Contains(s.actions(), "CompleteLifecycleAction minions down"))
		}
		s.unsaved.Store(true)
		s.set(groupKey, "Terminated")
		time.Sleep(30 * time.Minute)
		s.want("ended without the store", ended(), "false")
		s.want("the steps of a master that goes on serving", s.done(), "save")

		s.unsaved.Store(false)
		time.Sleep(time.Minute)
		s.want("ended with the store", ended(), "true")
	})
}

// If all members end and none can leave, none is the last voter.
func TestMemberThatCannotLeaveKeepsItsInstanceForItsWrites(t *testing.T) {
	for lasts, ends := range map[time.Duration]time.Duration{20 * time.Minute: 21 * time.Minute, 5 * time.Hour: saveLimit + 5*time.Minute} {
		playAs(t, true, hooks, func(s *scene) {
			ended := func() string {
				return fmt.Sprint(strings.Contains(s.actions(), "CompleteLifecycleAction minions down"))
			}
			s.behind.Store(true)
			defer time.AfterFunc(lasts, func() { s.behind.Store(false) }).Stop()
			s.set(groupKey, "Terminated")
			time.Sleep(19 * time.Minute)
			s.want("ended while the store is behind", ended(), "false")

			time.Sleep(ends - 19*time.Minute)
			s.want(fmt.Sprint("ended after ", ends), ended(), "true")
		})
	}
}

func TestShutdownWaitsForAServer(t *testing.T) {
	playAs(t, true, hooks, func(s *scene) {
		waits := func() string {
			file, err := os.Open(s.Host.Root() + servingPath)
			if err != nil {
				s.Fatal(err)
			}
			defer file.Close()
			return fmt.Sprint(osfile.TryLock(file, osfile.Exclusive) != nil)
		}

		s.protect(true)
		s.unsaved.Store(true)
		s.stopping.Store(true)
		time.Sleep(time.Minute)
		s.want("the steps", s.done(), "aside save")
		s.want("the shutdown waits", waits(), "true")

		time.Sleep(time.Minute)
		s.want("the shutdown still waits", waits(), "false")
	})
}

func TestDistantEndBringsAMasterBack(t *testing.T) {
	playAs(t, true, config.Lifecycle{Drain: time.Minute, DrainOnRebalance: true}, func(s *scene) {
		s.set(rebalanceKey, "{}")
		s.set(spotKey, `{"action": "hibernate", "time": "2000-01-01T00:02:00Z"}`)
		time.Sleep(2 * time.Minute)
		s.set(spotKey, "")
		time.Sleep(time.Minute)
		s.want("the steps", s.done(), "announce save aside save back save")
	})
}

// The other voter would go on alone, and nobody would store its writes.
func TestMemberKeepsItsInstanceBesideASilentAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		returns, left := time.Now().Add(22*time.Minute), false
		w := &Watcher{Base: &node.Base{Logger: slog.New(slog.DiscardHandler)}, Server: Server{
			Save: func(context.Context) error { return nil },
			Leave: func(ctx context.Context, _ bool) error {
				for ; ctx.Err() == nil; time.Sleep(time.Second) {
					if left = time.Now().After(returns); left {
						return nil
					}
				}
				return etcd.ErrUnattended
			},
		}}

		w.leaveAndSave(t.Context(), &Notice{}, true, time.Now().Add(saveLimit))
		if !left {
			t.Errorf("it has ended %s before the other agent's return, want it to wait and leave", time.Until(returns))
		}
	})
}
