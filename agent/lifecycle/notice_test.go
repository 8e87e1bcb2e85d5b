package lifecycle

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
)

// warned returns the status warnings with the given reason.
func (s *scene) warned(reason reasons.Reason) string {
	var all []string
	for _, w := range s.Recorder.Snapshot().Warnings {
		if w.Reason == reason {
			all = append(all, w.Message)
		}
	}
	return strings.Join(all, "; ")
}

// By default, a rebalance recommendation only raises a warning. With DrainOnRebalance the node drains, and a later termination hook is
// still completed.
func TestRebalance(t *testing.T) {
	const says = `{"noticeTime": "2026-03-14T11:22:43Z"}`
	play(t, hooks, func(s *scene) {
		s.set(rebalanceKey, says)
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "false free guarded")
		if got := s.warned(reasons.InstanceEventAhead); !strings.Contains(got, "recommends") {
			t.Errorf("warned: %q", got)
		}
	})
	draining := hooks
	draining.DrainOnRebalance = true
	play(t, draining, func(s *scene) {
		s.Recorder.Ready()
		s.set(rebalanceKey, says)
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "true")
		s.want("actions", s.actions(), "CompleteLifecycleAction minions up")
		s.set(groupKey, stateTerminated)
		time.Sleep(time.Minute)
		s.want("actions", s.actions(), "CompleteLifecycleAction minions down")
	})
}

// A scheduled event raises a warning immediately, and the node drains shortly before it. Cancelling the event uncordons the Node.
func TestScheduledEvent(t *testing.T) {
	play(t, config.Lifecycle{TerminationHook: "down", Drain: hooks.Drain}, func(s *scene) {
		event := func(state string) string {
			return fmt.Sprintf(`[{"NotBefore": %q, "Code": "instance-stop", "Description": "maintenance", "State": %q}]`,
				s.began.Add(30*time.Minute).UTC().Format("2 Jan 2006 15:04:05 GMT"), state)
		}
		s.set(eventsKey, event("active"))
		time.Sleep(30*time.Minute - hooks.Drain - eventMargin - pollInterval)
		s.want("the Node", s.state(), "false free guarded")
		if got := s.warned(reasons.InstanceEventAhead); !strings.HasPrefix(got, "scheduled event instance-stop: maintenance at 2000-01-01 00:") {
			t.Errorf("warned: %q", got)
		}
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "true")
		s.want("warned", s.warned(reasons.InstanceEventAhead), "")
		s.want("actions", s.actions(), "")
		s.set(eventsKey, event("canceled"))
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "false")
	})
}

// An instance that returns to a warm pool drains like a terminating one. If it goes back into service without having stopped, the agent
// restarts.
func TestBackToWarmPool(t *testing.T) {
	play(t, hooks, func(s *scene) {
		s.Recorder.Ready()
		time.Sleep(10 * time.Second)
		s.want("actions", s.actions(), "CompleteLifecycleAction minions up")
		s.set(groupKey, "Warmed:Running")
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "true")
		s.want("actions", s.actions(), "CompleteLifecycleAction minions down")
		if s.restarts.Load() {
			t.Error("the agent begins anew in the pool")
		}
		s.set(groupKey, "InService")
		time.Sleep(time.Minute)
		s.want("the Node", s.state(), "false")
		if !s.restarts.Load() {
			t.Error("nobody completes the launch hook of an instance that serves again")
		}
	})
}

func TestScheduled(t *testing.T) {
	booted := time.Date(2026, 1, 21, 9, 0, 0, 0, time.UTC)
	event := func(at, code, state string) string {
		return fmt.Sprintf(`{"NotBefore": %q, "Code": %q, "Description": "d", "EventId": "e", "NotAfter": "", "State": %q}`, at, code, state)
	}
	got, err := scheduled("["+strings.Join([]string{
		event("23 Jan 2026 09:00:43 GMT", "system-maintenance", "active"),
		event("3 Feb 2026 09:00:43 GMT", "instance-retirement", "active"),
		event("22 Jan 2026 09:00:43 GMT", "system-reboot", "active"),
		event("22 Jan 2026 09:00:43 GMT", "system-reboot", "completed"),
		event("22 Jan 2026 09:00:43 GMT", "system-reboot", "canceled"),
		event("21 Jan 2026 08:50:43 GMT", "instance-reboot", "active"), // before this boot, so already done
		event("soon", "instance-stop", "active"),
	}, ",")+"]", booted)
	if err != nil {
		t.Fatal(err)
	}
	at := func(month time.Month, day int) time.Time { return time.Date(2026, month, day, 9, 0, 43, 0, time.UTC) }
	want := []Notice{
		{Why: "scheduled event instance-stop: d"},
		{Why: "scheduled event system-reboot: d", At: at(1, 22), Early: true},
		{Why: "scheduled event system-maintenance: d", At: at(1, 23)},
		{Why: "scheduled event instance-retirement: d", At: at(2, 3), Early: true},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for _, none := range []string{"", "[]"} {
		if all, err := scheduled(none, booted); len(all) > 0 || err != nil {
			t.Errorf("%q: %v, %v", none, all, err)
		}
	}
	if _, err := scheduled("<html>", booted); err == nil {
		t.Error("nonsense is no answer")
	}
}
