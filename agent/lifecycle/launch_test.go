package lifecycle

import (
	"errors"
	"strings"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/node/peer"
	"rekindle/agent/status/reasons"
)

var (
	errLasting = reasons.FromLaunch(reasons.Fail(reasons.ConfigInvalid, "", errors.New("user-data: unknown key")))
	errPassing = reasons.Fail(reasons.StoreUnreachable, "", errors.New("no answer"))
)

// A failing boot may still succeed, so heartbeats keep the group waiting, but only for a limited time.
func TestHeartbeatsEnd(t *testing.T) {
	play(t, hooks, func(s *scene) {
		for minute := range 30 { // each attempt sets the status to booting
			s.Recorder.Booting("trying again")
			time.Sleep(30 * time.Second)
			if s.launch.RecordAttempt(errPassing) {
				t.Fatal("given back, though a retry may mend it")
			}
			s.Recorder.Fail(errPassing)
			time.Sleep(30 * time.Second)
			if minute == int(failureLimit/time.Minute)-1 {
				if n := strings.Count(s.actions(), "RecordLifecycleActionHeartbeat"); n < 7 {
					t.Errorf("%d heartbeats in %s", n, failureLimit)
				}
				time.Sleep(time.Minute)
				s.actions()
			}
		}
		s.want("after half an hour", s.actions(), "")
		s.launch.RecordAttempt(nil)
		s.Recorder.Ready()
		time.Sleep(time.Minute)
		// A heartbeat may fall between the node becoming ready and the next check.
		s.want("ready at last", strings.TrimPrefix(s.actions(), "RecordLifecycleActionHeartbeat minions up "), "CompleteLifecycleAction minions up")
	})
}

// A launch is abandoned once it has failed for long enough with only permanent errors.
func TestTried(t *testing.T) {
	play(t, config.Lifecycle{}, func(s *scene) {
		for i, step := range []struct {
			err   error
			after time.Duration
			want  bool
		}{
			{errLasting, 0, false}, {errLasting, failureLimit - time.Second, false}, {errLasting, time.Second, true},
			{errPassing, time.Second, false}, {errLasting, failureLimit, false}, {nil, time.Second, false}, {errLasting, failureLimit, false},
			{errLasting, failureLimit, true}, {errLasting, time.Second, false}, {errLasting, failureLimit, true}, {errLasting, failureLimit, false},
		} {
			time.Sleep(step.after)
			if got := s.launch.RecordAttempt(step.err); got != step.want {
				t.Errorf("step %d: %t", i, got)
			}
		}
		Abandon(s.Context(), s.member(), s.Logger)
		s.want("given back", s.actions(), "CompleteLifecycleAction minions up abandoned")
	})
}

// Nodes that boot together stagger the completion of their launch hooks, while the group keeps waiting.
func TestCrowd(t *testing.T) {
	play(t, hooks, func(s *scene) {
		boots := make([]peer.Status, 4000)
		for i := range boots {
			boots[i] = peer.Status{State: peer.Alive, Peer: peer.Peer{PodsSince: time.Now()}}
		}
		hook := hookOf(s.Base, s.node.Cloud(), "up")
		s.Others.Set(boots, nil)
		if got, want := hook.stagger(), 4000*time.Second/requestRate; got != want {
			t.Errorf("4,000 nodes take %s, want %s", got, want)
		}
		s.Recorder.Ready()
		took := time.Duration(0)
		for ; took < 2*maxStagger && !strings.Contains(s.actions(), "Complete"); took += time.Second {
			time.Sleep(time.Second)
		}
		if took > maxStagger*5/4+2*time.Second {
			t.Errorf("the group heard it after %s", took)
		}
		time.Sleep(cohortAge)
		if got := hook.stagger(); got != 0 {
			t.Errorf("nodes that are old take %s", got)
		}
	})
}
