package readiness

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
)

// expectAfter checks the status when d has passed.
func expectAfter(t *testing.T, tracker *Tracker, d time.Duration, state status.State, message string) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := tracker.Recorder.Snapshot(); got.State != state || !strings.Contains(got.Message, message) {
		t.Errorf("got %s, %q; want %s, %q", got.State, got.Message, state, message)
	}
}

// boot returns the tracker of a node that has become ready.
func boot(t *testing.T, n *node.Node) *Tracker {
	tracker := newTracker(t)
	watcher := tracker.Watcher(SettingsOf(n), n.Want)
	watcher.Begin()
	tracker.Background.Go(func() { watcher.Run(t.Context()) })
	tracker.Booted(Boot{}, progress.NewTimeline("boot", time.Now()), nil)
	if n.Registers() {
		expectAfter(t, tracker, 0, status.StateBooting, "has not answered yet")
		tracker.OwnNode.Set(readyNode, nil)
	}
	expectAfter(t, tracker, 0, status.StateReady, "")
	return tracker
}

func TestPodOfANewPlanDegradesTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, next := boot(t, minion()), minion().Want
		addPod(t, tracker, next, "kube-proxy")
		tracker.Applied.Set(next, nil)
		expectAfter(t, tracker, 29*time.Second, status.StateReady, "")
		expectAfter(t, tracker, time.Second, status.StateDegraded, "pod kube-proxy: ")

		tracker.Applied.Set(minion().Want, nil)
		expectAfter(t, tracker, 0, status.StateReady, "")
	})
}

func TestSilentAPIServerHasNoGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := boot(t, minion())
		tracker.OwnNode.Set(nil, errors.New("connection refused"))
		expectAfter(t, tracker, 9*time.Second, status.StateReady, "")
		expectAfter(t, tracker, time.Second, status.StateDegraded, "connection refused")
	})
}

func TestNoHealthyMasterHasNoGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := boot(t, minion())
		master := func(state peer.State, api peer.Health) peer.Status {
			return peer.Status{State: state, Peer: peer.Peer{API: api}}
		}
		unhealthy := master(peer.Alive, peer.Unhealthy)

		tracker.Others.Set([]peer.Status{unhealthy, master(peer.Dead, peer.Healthy)}, nil)
		expectAfter(t, tracker, 0, status.StateDegraded, "no master has a healthy API server")
		tracker.Others.Set([]peer.Status{unhealthy, master(peer.Alive, peer.Leaving)}, nil)
		expectAfter(t, tracker, 0, status.StateReady, "")
	})
}

// A node without a kubelet is watched too. The member is a real server, so this test runs on the real clock.
func TestEtcdWithoutLeaderHasNoGrace(t *testing.T) {
	tracker, n := newTracker(t), &node.Node{Inputs: &node.Inputs{}, Want: &plan.Plan{}}
	watcher := tracker.Watcher(SettingsOf(n), n.Want)
	watcher.Begin()
	tracker.Background.Go(func() { watcher.Run(t.Context()) })
	tracker.Booted(Boot{}, progress.NewTimeline("boot", time.Now()), nil)
	await := func(state status.State) {
		t.Helper()
		for end := time.Now().Add(lostLimit / 2); tracker.Recorder.Snapshot().State != state; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("got %s, want %s", tracker.Recorder.Snapshot().State, state)
			}
		}
	}
	await(status.StateReady)

	tracker.Applied.Set(&plan.Plan{Etcd: []plan.Etcd{unhealthyMember(t, "main", "RAFT NO LEADER")}}, nil)
	await(status.StateDegraded)
	if got := tracker.Recorder.Snapshot().Message; !strings.Contains(got, "NO LEADER") {
		t.Errorf("got %q, want etcd's error", got)
	}
}

func TestBootWaitsForTheFirstBackup(t *testing.T) {
	const missing = "the store has no complete backup of generation 2 yet"
	for restorable, warnings := range map[string]int{status.RestorableYes: 0, status.RestorableDisabled: 0, missing: 1} {
		tracker := newTracker(t)
		watcher := tracker.Watcher(Settings{}, &plan.Plan{Etcd: []plan.Etcd{{Name: "main"}}})
		if got := statusError(watcher.cleared.update(watcher.awaitBackup())); got == nil {
			t.Error("got no obstacle, want the boot to wait for a backup")
		}

		tracker.Recorder.Etcd("main", func(e *status.Etcd) { e.Restorable = restorable })
		got := statusError(watcher.cleared.update(watcher.awaitBackup()))
		if said := tracker.Recorder.Snapshot().Warnings; got != nil || len(said) != warnings {
			t.Errorf("%s: got %v and %+v, want no obstacle and %d warnings", restorable, got, said, warnings)
		}

		tracker.Recorder.Etcd("main", func(e *status.Etcd) { e.Restorable = "" })
		if got := statusError(watcher.cleared.update(watcher.awaitBackup())); got != nil {
			t.Errorf("got %v, want a ready node to stay ready in a later generation", got)
		}
	}
}

// A component that begins to fail is probed often, so that a boot is soon ready. One that keeps failing must not load the machine.
func TestProbesSlowDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Watcher{}
		for i, step := range []struct {
			after   time.Duration
			failing bool
			want    time.Duration
		}{
			{want: probeInterval},
			{after: time.Hour, failing: true, want: probeIntervalNotReady},
			{after: probeFastFor, failing: true, want: probeIntervalFailing},
			{want: probeInterval},
			{failing: true, want: probeIntervalNotReady},
		} {
			time.Sleep(step.after)
			if got := w.nextProbe(step.failing); got != step.want {
				t.Errorf("step %d: got %s, want %s", i, got, step.want)
			}
		}
	})
}
