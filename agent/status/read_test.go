package status

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/status/reasons"
)

func TestReadLiveAgent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s.json")
	b := NewRecorder(path, "v1", nil)
	b.Ready()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	s, err := Wait(ctx, path)
	if err != nil || s.Stale != nil || s.ExitCode() != 0 {
		t.Fatalf("%+v, %v", s, err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	s, err = Read(path)
	if err != nil || s.Stale == nil || s.Stale.Reason != reasons.AgentNotRunning || s.ExitCode() != 3 ||
		!strings.HasPrefix(s.Stale.Message, "the agent has not been running since ") {
		t.Fatalf("after Close: %+v, %v", s, err)
	}
}

func TestReadDeadAgent(t *testing.T) {
	child := exec.Command("sleep", "60")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	stat, err := processStat(child.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	ticks := stat.Starttime
	a := Agent{PID: child.Process.Pid, StartTicks: ticks, Heartbeat: time.Now()}
	if !a.running() {
		t.Error("a running process is said to be dead")
	}
	if other := (Agent{PID: a.PID, StartTicks: ticks + 1}); other.running() {
		t.Error("a reused PID is taken for the agent")
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(10 * time.Second)
	for a.running() && time.Now().Before(deadline) { // wait until it is a zombie, which counts as dead
		time.Sleep(time.Millisecond)
	}
	if a.running() {
		t.Error("a zombie is said to run")
	}
	_ = child.Wait()
	if a.running() || (Agent{}).running() {
		t.Error("a process that is gone is said to run")
	}
}

func TestStaleness(t *testing.T) {
	bootStart := time.Date(2026, 3, 14, 9, 26, 53, 0, time.UTC)
	now := bootStart.Add(time.Hour)
	for _, tc := range []struct {
		name    string
		agent   Agent
		running bool
		want    reasons.Reason
		since   time.Time
	}{
		{"alive", Agent{Heartbeat: now.Add(-HeartbeatInterval)}, true, "", time.Time{}},
		{"stopped", Agent{Heartbeat: now, Stopped: now}, false, reasons.AgentNotRunning, now},
		{"stopped, PID reused", Agent{Heartbeat: now, Stopped: now}, true, reasons.AgentNotRunning, now},
		{"was to end", Agent{Heartbeat: now, Stopped: now, Once: true}, false, "", time.Time{}},
		{"crashed before its end", Agent{Heartbeat: now, Once: true}, false, reasons.AgentNotRunning, now},
		{"killed", Agent{Heartbeat: now}, false, reasons.AgentNotRunning, now},
		{"hung", Agent{Heartbeat: bootStart}, true, reasons.AgentSilent, bootStart},
		{"the clock went back", Agent{Heartbeat: now.Add(time.Hour)}, true, "", time.Time{}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := staleness(tc.agent, tc.running, now)
			if got == nil {
				got = &Stale{}
			}
			if got.Reason != tc.want || !got.Since.Equal(tc.since) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestExitCode(t *testing.T) {
	for _, tc := range []struct {
		state State
		stale bool
		want  int
	}{
		{StateReady, false, 0}, {StateFailed, false, 1}, {StateBooting, false, 3}, {StateDegraded, false, 3},
		{StateReady, true, 3}, {StateFailed, true, 1}, {StateBooting, true, 3}, {"", false, 3},
	} {
		s := &Status{State: tc.state}
		if tc.stale {
			s.Stale = &Stale{}
		}
		if got := s.ExitCode(); got != tc.want {
			t.Errorf("%s, stale %t: got %d, want %d", tc.state, tc.stale, got, tc.want)
		}
	}
}

func TestReadErrors(t *testing.T) {
	dir := t.TempDir()
	if _, err := Read(filepath.Join(dir, "none")); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "has not run") {
		t.Errorf("no file: %v", err)
	}
	for name, content := range map[string]string{"torn": `{"version":1,"sta`, "newer": `{"version":99}`, "other": `{}`} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Read(path); err == nil {
			t.Errorf("%s: no error", name)
		}
		if _, err := Wait(t.Context(), path); err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: Wait waits for a file that will not get better: %v", name, err)
		}
	}
}

func TestWait(t *testing.T) {
	for name, tc := range map[string]struct {
		then func(*Recorder)
		code int
		err  string // "" means no error
	}{
		"ready":    {func(b *Recorder) { b.Ready() }, 0, ""},
		"failed":   {func(b *Recorder) { b.Fail(errors.New("x")) }, 1, ""},
		"degraded": {func(b *Recorder) { b.Degrade(errors.New("one unit is down")) }, 3, "still degraded: one unit is down"},
		"waiting": {func(b *Recorder) { b.Begin(t.Context(), "tags: role", "the tag rekindle:role") }, 3,
			"still booting, waiting for tags: role: the tag rekindle:role"},
		"booting": {func(*Recorder) {}, 3, "still booting"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "s.json")
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				began := time.Now()
				board := make(chan *Recorder)
				go func() { // the file appears late, and the state changes later still
					time.Sleep(3 * time.Second)
					b := NewRecorder(path, "v1", nil)
					// The bubble's clock is in the year 2000, but the PID and its start time are real.
					time.Sleep(3 * time.Second)
					tc.then(b)
					board <- b
				}()
				done := make(chan struct{})
				var s *Status
				var err error
				go func() { defer close(done); s, err = Wait(ctx, path) }()
				b := <-board
				<-done
				defer b.Close()
				if s == nil || s.ExitCode() != tc.code {
					t.Fatalf("got %+v, %v", s, err)
				}
				if tc.err == "" {
					if err != nil || time.Since(began) > 7*time.Second {
						t.Errorf("after %v: %v", time.Since(began), err)
					}
					return
				}
				if !errors.Is(err, context.DeadlineExceeded) || !strings.HasSuffix(err.Error(), tc.err) || time.Since(began) != time.Minute {
					t.Errorf("after %v: %v", time.Since(began), err)
				}
			})
		})
	}
}

func TestWaitHasALimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "none")
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		s, err := Wait(context.Background(), path)
		if s != nil || !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, fs.ErrNotExist) || time.Since(began) != WaitLimit {
			t.Errorf("after %v: %v, %v", time.Since(began), s, err)
		}
		longer, cancel := context.WithTimeout(t.Context(), 2*WaitLimit)
		defer cancel()
		if _, err := Wait(longer, path); longer.Err() == nil {
			t.Errorf("the caller's longer timeout is cut short: %v", err)
		}
	})
}
