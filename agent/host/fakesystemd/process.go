package fakesystemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"rekindle/agent/host"
)

// process is a running program, possibly started by a previous agent.
type process struct {
	pid          int
	ticks        uint64 // start time in clock ticks since boot; guards against PID reuse
	fd           *os.File
	keepChildren bool // its children are not killed with it

	done chan struct{} // closed once the process has exited and exit is set
	exit host.Exit
}

// adopt takes over a process that a previous agent started. It returns nil if the process is gone.
func (r *Runner) adopt(pid int, ticks uint64) (*process, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("process %d: %w", pid, err)
	}
	if now, err := startTicks(pid); err != nil || now != ticks {
		unix.Close(fd)
		return nil, nil
	}
	p := &process{pid: pid, ticks: ticks, keepChildren: true, done: make(chan struct{})} // its PID may be reused as soon as it exits
	return p, r.watch(p, fd)
}

// watch waits in the background until the process exits or the runner is closed.
func (r *Runner) watch(p *process, fd int) error {
	if err := unix.SetNonblock(fd, true); err != nil { // for the runtime's poller
		unix.Close(fd)
		return err
	}
	p.fd = os.NewFile(uintptr(fd), "process "+strconv.Itoa(p.pid))
	conn, err := p.fd.SyscallConn()
	if err != nil {
		return err
	}
	r.running.Go(func() {
		defer p.fd.Close()
		defer context.AfterFunc(r.ctx, func() { _ = p.fd.SetReadDeadline(time.Unix(1, 0)) })()
		err := conn.Read(func(n uintptr) bool {
			ready := []unix.PollFd{{Fd: int32(n), Events: unix.POLLIN}}
			count, err := unix.Poll(ready, 0)
			return count > 0 && err == nil
		})
		if err != nil { // the runner was closed
			return
		}
		if !p.keepChildren { // kill the group before reaping, while the PID cannot be reused
			_ = unix.Kill(-p.pid, unix.SIGKILL)
		}
		p.exit = reap(p.pid)
		close(p.done)
	})
	return nil
}

// reap collects a process's exit status.
func reap(pid int) host.Exit {
	var status unix.WaitStatus
	for {
		got, err := unix.Wait4(pid, &status, unix.WNOHANG, nil)
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil || got != pid:
			return host.Exit{Unknown: true}
		case status.Signaled():
			return host.Exit{Signal: status.Signal()}
		}
		return host.Exit{Code: status.ExitStatus()}
	}
}

// signal sends a signal to the process, or to all of its group.
func (p *process) signal(s syscall.Signal, group bool) {
	select {
	case <-p.done:
		return
	default:
	}
	if group {
		_ = unix.Kill(-p.pid, s)
		return
	}
	if conn, err := p.fd.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.PidfdSendSignal(int(fd), s, nil, 0) })
	}
}

// wait waits for a process to exit. It returns false if ctx is done or the runner is closed first.
func (r *Runner) wait(ctx context.Context, p *process) bool {
	select {
	case <-p.done:
		return true
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	return false
}

// killGrace is how long to wait for a process to exit after SIGKILL.
const killGrace = 5 * time.Second

// terminate sends SIGTERM to a process or its group, and SIGKILL when ctx is done.
func (r *Runner) terminate(ctx context.Context, p *process, group bool) error {
	p.signal(unix.SIGTERM, group)
	p.signal(unix.SIGCONT, group) // a stopped process cannot handle SIGTERM
	if r.wait(ctx, p) {
		return nil
	}
	if r.ctx.Err() != nil {
		return errClosed
	}
	return r.kill(p, group)
}

// kill sends SIGKILL and waits for the process to exit.
func (r *Runner) kill(p *process, group bool) error {
	p.signal(unix.SIGKILL, group)
	grace, cancel := context.WithTimeout(context.Background(), killGrace)
	defer cancel()
	if !r.wait(grace, p) {
		return &host.JobError{Result: "timeout", Status: fmt.Sprintf("process %d outlived SIGKILL: it hangs in the kernel (see /proc/%[1]d/stack)", p.pid)}
	}
	return nil
}

// startTicks returns a process's start time in clock ticks since boot.
func startTicks(pid int) (uint64, error) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := proc.Stat()
	return stat.Starttime, err
}
