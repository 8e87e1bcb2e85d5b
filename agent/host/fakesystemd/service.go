package fakesystemd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/host"
)

// service is one unit of the runner.
type service struct {
	runner  *Runner
	name    string
	jobLock chan struct{} // serialises jobs

	mu            sync.Mutex
	def           *definition // at the last start; nil if never started
	active        string
	sub           string
	skipped       bool
	main          *process
	startID       string      // the value of startEnv for the current start
	starts        []time.Time // within the interval of the start limit
	cancelRestart context.CancelFunc
	cancelStart   context.CancelFunc
	logStart      int64
}

func (s *service) lock(ctx context.Context) error {
	select {
	case s.jobLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for an earlier job: %w", context.Cause(ctx))
	}
}

func (s *service) unlock() { <-s.jobLock }

func (s *service) set(active, sub string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active, s.sub = active, sub
}

// resetFailed resets the start limit and cancels any pending restart.
func (s *service) resetFailed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.starts = nil
	if s.cancelRestart != nil {
		s.cancelRestart()
	}
}

// start starts the unit unless it is active. The caller must hold the job lock.
func (s *service) start(ctx context.Context, d *definition) error {
	hold, err := d.conditionsMet(s.runner.host)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	s.cancelStart = cancel
	if s.active == "active" {
		s.mu.Unlock()
		return nil
	}
	s.def, s.skipped = d, !hold
	if hold {
		s.active, s.sub = "activating", "start"
	} else {
		s.active, s.sub = "inactive", "dead"
	}
	s.mu.Unlock()
	if !hold {
		return nil
	}
	if err = s.run(ctx, d); err == nil {
		return nil
	}
	s.removeState()
	job, ok := errors.AsType[*host.JobError](err)
	if !ok {
		job = &host.JobError{Result: "failed", Status: err.Error()}
	}
	job.Cause = s.failureCause()
	if d.restart && s.runner.ctx.Err() == nil {
		s.scheduleRestart(d) // the job still fails, as in systemd
	} else {
		s.set("failed", "failed")
	}
	return job
}

var (
	errClosed       = errors.New("the runner was closed")
	errStartTimeout = fmt.Errorf("TimeoutStartSec: %w", context.DeadlineExceeded)
)

// run executes the start commands in order and waits for each to exit, except the main process.
func (s *service) run(ctx context.Context, d *definition) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, d.startTimeout, errStartTimeout)
	defer cancel()
	l, err := s.prepare(d)
	if err != nil {
		return err
	}
	defer l.out.Close()
	start := s.name + "/" + rand.Text()
	l.env[startEnv] = start
	s.mu.Lock()
	s.startID = start
	s.mu.Unlock()
	if err := s.saveState(phaseStarting); err != nil { // save first, so that the next runner finds the processes if this one dies
		return err
	}
	defer func() {
		if err != nil {
			s.abandon(d)
		}
	}()
	commands := d.commands["ExecStartPre"]
	if d.kind == "oneshot" {
		commands = slices.Concat(commands, d.commands["ExecStart"])
	}
	for _, c := range commands {
		if err := s.runCommand(ctx, l, c); err != nil {
			return err
		}
	}
	switch {
	case d.kind != "oneshot":
		return s.startMain(ctx, d, l)
	case d.remain:
		s.set("active", "exited")
		return s.saveState(phaseExited)
	}
	s.removeState()
	s.set("inactive", "dead")
	return nil
}

// runCommand runs a command to completion.
func (s *service) runCommand(ctx context.Context, l *launch, c command) error {
	p, err := s.runner.spawn(c, l, false)
	program := path.Base(c.argv[0])
	switch {
	case err != nil:
	case !s.runner.wait(ctx, p):
		_ = s.runner.kill(p, true) // report the timeout even if the kill fails
		return &host.JobError{Result: "timeout", Status: fmt.Sprintf("%s: %v", program, cmp.Or(context.Cause(ctx), errClosed))}
	case p.exit != host.Exit{}:
		err = &host.JobError{Result: "failed", Status: program + ": " + p.exit.String()}
	}
	if c.ignore {
		return nil
	}
	return err
}

// startMain starts the main process and, for Type=notify, waits until it is ready.
func (s *service) startMain(ctx context.Context, d *definition, l *launch) error {
	var ready <-chan struct{}
	if d.kind == "notify" {
		conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: "@rekindle/notify/" + rand.Text(), Net: "unixgram"})
		if err != nil {
			return err
		}
		defer conn.Close()
		l.env["NOTIFY_SOCKET"] = conn.LocalAddr().String()
		ready = s.listen(conn)
	}
	p, err := s.runner.spawn(d.commands["ExecStart"][0], l, d.killMainOnly)
	if err != nil {
		return err
	}
	s.runner.log.Debug("unit has a process", "unit", s.name, "pid", p.pid)
	s.mu.Lock()
	s.main = p
	s.mu.Unlock()
	if ready != nil {
		select {
		case <-ready:
		case <-p.done:
			if len(ready) == 0 {
				return &host.JobError{Result: "failed", Status: p.exit.String() + " before it was ready"}
			}
		case <-ctx.Done():
			return &host.JobError{Result: "timeout", Status: "it did not report readiness: " + context.Cause(ctx).Error()}
		case <-s.runner.ctx.Done():
			return errClosed
		}
	}
	select {
	case <-p.done: // a process that fails at once should fail its start
		if !clean(p.exit) {
			return &host.JobError{Result: "failed", Status: p.exit.String()}
		}
	default:
	}
	s.set("active", "running")
	if err := s.saveState(phaseRunning); err != nil {
		return err
	}
	s.supervise(d, p)
	return nil
}

// listen implements the manager side of sd_notify(3). The returned channel receives a value on READY=1.
func (s *service) listen(conn *net.UnixConn) <-chan struct{} {
	ready := make(chan struct{}, 1)
	s.runner.running.Go(func() {
		buffer := make([]byte, 8<<10)
		for {
			n, err := conn.Read(buffer)
			if err != nil { // closed
				return
			}
			if slices.Contains(strings.Split(string(buffer[:n]), "\n"), "READY=1") {
				ready <- struct{}{}
				return
			}
		}
	})
	return ready
}

// abandon terminates the main process of a failed start.
func (s *service) abandon(d *definition) {
	s.mu.Lock()
	p := s.main
	s.main = nil
	s.mu.Unlock()
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), min(d.stopTimeout, killGrace))
	defer cancel()
	if s.runner.terminate(ctx, p, !p.keepChildren) != nil { // includes a closed runner, whose successor would not know about the process
		_ = s.runner.kill(p, !p.keepChildren)
	}
}
