package status

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/internal/sleep"
)

// heartbeatTimeout is how long a running agent may miss heartbeats before it is reported as silent.
const heartbeatTimeout = 6 * HeartbeatInterval

// Read reads a status file and sets Stale if the agent no longer maintains it. It must run on the agent's machine and in its PID
// namespace. It returns fs.ErrNotExist if no agent has run since the machine booted.
func Read(path string) (*Status, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("status: %w: the agent has not run since this machine booted (systemctl status rekindle)", err)
	}
	if err != nil {
		return nil, fmt.Errorf("status: %w", err)
	}
	s, err := Parse(data)
	if err != nil {
		return nil, fmt.Errorf("status: %s: %w", path, err)
	}
	s.Stale = staleness(s.Agent, s.Agent.running(), time.Now())
	return s, nil
}

// Parse decodes the content of a status file.
func Parse(data []byte) (*Status, error) { return parse[Status](data, Version) }

// parse decodes a file whose format version is at most newest. It ignores unknown keys, which a newer agent may have written.
func parse[T any](data []byte, newest int) (*T, error) {
	value, format := new(T), struct{ Version int }{}
	if err := json.Unmarshal(data, &format); err != nil {
		return nil, err
	}
	if format.Version < 1 || format.Version > newest {
		return nil, fmt.Errorf("version %d, this binary reads 1 to %d (use the rekindle binary that runs as the agent)", format.Version, newest)
	}
	return value, json.Unmarshal(data, value)
}

func staleness(a Agent, running bool, now time.Time) *Stale {
	stale := func(reason reasons.Reason, message string, since time.Time) *Stale {
		return &Stale{Reason: reason, Message: message, Hint: reason.Hint(), Since: since}
	}
	silent := now.Sub(a.Heartbeat)
	switch {
	case !a.Stopped.IsZero() && a.Once:
		return nil
	case !a.Stopped.IsZero():
		return stale(reasons.AgentNotRunning, "the agent has not been running since "+human.Time(a.Stopped), a.Stopped)
	case !running:
		return stale(reasons.AgentNotRunning, "the agent has not been running since "+human.Time(a.Heartbeat)+
			" or up to "+HeartbeatInterval.String()+" later: it was killed or it crashed", a.Heartbeat)
	case silent > heartbeatTimeout:
		return stale(reasons.AgentSilent, "the agent has been silent since "+human.Time(a.Heartbeat), a.Heartbeat)
	}
	return nil
}

// running reports whether the process that wrote a status file still exists.
func (a Agent) running() bool {
	if a.PID <= 0 || !exists(a.PID) {
		return false
	}
	stat, err := processStat(a.PID)
	if err != nil { // unreadable under hidepid and absent without /proc, so rely on the PID alone
		return true
	}
	return stat.State != "Z" && stat.State != "X" && (a.StartTicks == 0 || stat.Starttime == a.StartTicks)
}

// exists reports whether there is a process with this ID, also one of another user.
func exists(pid int) bool {
	p, err := os.FindProcess(pid)
	if err != nil {
		return false
	}
	defer p.Release() //nolint:errcheck // it only closes a handle
	return !errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone)
}

// processStat returns a process's proc_pid_stat(5) data, which includes its start time in clock ticks since boot.
func processStat(pid int) (procfs.ProcStat, error) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStat{}, err
	}
	return proc.Stat()
}

// WaitLimit is how long Wait waits if its context has no deadline.
const WaitLimit = 15 * time.Minute

// pollInterval is short enough to feel immediate and long enough to be cheap. Wait polls instead of using inotify, because the directory
// may not exist yet and a killed agent triggers no event.
const pollInterval = 200 * time.Millisecond

// Wait polls the file at path until the node is ready or failed, or ctx ends. It returns the last status read, or nil if there was no
// file. On timeout, the error describes what the node was waiting for.
//
// Wait keeps waiting if the agent is not running, because systemd restarts it.
func Wait(ctx context.Context, path string) (*Status, error) {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, WaitLimit)
		defer cancel()
	}
	defer progress.Waiting(ctx, "status: ready or failed", path)()
	for {
		s, err := Read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err == nil && (s.State == StateFailed || s.ExitCode() == 0) {
			return s, nil
		}
		if sleep.For(ctx, sleep.Jitter(pollInterval)) != nil {
			if err == nil {
				err = errors.New(s.whyNotReady())
			}
			return s, fmt.Errorf("wait for ready: %w: %w", ctx.Err(), err)
		}
	}
}

func (s *Status) whyNotReady() string {
	switch {
	case s.Stale != nil:
		return fmt.Sprintf("%s (%s)", s.Stale.Message, s.Stale.Hint)
	case len(s.Waits) > 0:
		wait := s.Waits[0]
		return fmt.Sprintf("still %s, waiting for %s: %s%s", s.State, wait.Name, wait.For, human.When(wait.Last != "", "; last: "+wait.Last))
	}
	return human.Join(": ", "still "+string(s.State), s.Message)
}
