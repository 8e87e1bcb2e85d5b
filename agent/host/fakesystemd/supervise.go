package fakesystemd

import (
	"context"
	"errors"
	"path"
	"slices"
	"time"

	"rekindle/agent/host"
)

// supervise waits in the background for the main process to exit.
func (s *service) supervise(d *definition, p *process) {
	s.runner.running.Go(func() {
		if s.runner.wait(context.Background(), p) {
			s.handleExit(d, p)
		}
	})
}

// handleExit handles an exit of the main process that was not requested.
func (s *service) handleExit(d *definition, p *process) {
	s.mu.Lock()
	if s.main != p || s.sub == "stop" {
		s.mu.Unlock()
		return
	}
	s.main = nil
	switch {
	case d.restart: // scheduleRestart sets the state, so the unit never briefly appears failed
	case clean(p.exit):
		s.active, s.sub = "inactive", "dead"
	default:
		s.active, s.sub = "failed", "failed"
	}
	s.mu.Unlock()
	s.runner.log.Info("unit ended", "unit", s.name, "status", p.exit.String(), "restarts", d.restart)
	s.removeState()
	if d.restart {
		s.scheduleRestart(d)
	}
}

// scheduleRestart starts the unit after RestartSec, unless a job comes first or it has been started too often.
func (s *service) scheduleRestart(d *definition) {
	if s.runner.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(s.runner.ctx)
	now := time.Now()
	s.mu.Lock()
	s.starts = slices.DeleteFunc(s.starts, func(t time.Time) bool { return now.Sub(t) > d.interval })
	s.starts = append(s.starts, now)
	limitHit := d.interval > 0 && len(s.starts) >= d.burst // the initial start is not in the list
	if limitHit {
		s.active, s.sub = "failed", "failed"
	} else {
		s.active, s.sub, s.cancelRestart = "activating", "auto-restart", cancel
	}
	s.mu.Unlock()
	if limitHit {
		cancel()
		s.runner.log.Warn("unit started too often", "unit", s.name, "times", d.burst, "within", d.interval)
		return
	}
	s.runner.running.Go(func() {
		defer cancel()
		select {
		case <-ctx.Done():
			return
		case <-time.After(d.restartDelay):
		}
		if s.lock(ctx) != nil {
			return
		}
		defer s.unlock()
		s.mu.Lock()
		pending := ctx.Err() == nil && s.sub == "auto-restart"
		s.mu.Unlock()
		if !pending {
			return
		}
		if err := s.start(s.runner.ctx, d); err != nil {
			s.runner.log.Warn("unit not restarted", "unit", s.name, "err", err)
		}
	})
}

// stop stops the unit. It replaces a start that is under way, as systemd's job does.
func (s *service) stop(ctx context.Context) error {
	s.resetFailed()
	s.mu.Lock()
	if s.cancelStart != nil {
		s.cancelStart()
	}
	s.mu.Unlock()
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.unlock()
	s.resetFailed() // that start has scheduled a restart
	s.mu.Lock()
	d, p := s.def, s.main
	if d == nil || s.active == "inactive" || s.active == "failed" {
		s.mu.Unlock()
		return nil
	}
	s.active, s.sub = "deactivating", "stop"
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, d.stopTimeout)
	defer cancel()
	if p != nil {
		if err := s.runner.terminate(ctx, p, !d.killMainOnly); err != nil {
			s.set("active", "running") // it is still there
			s.supervise(d, p)
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.main = nil
	s.active, s.sub = "inactive", "dead"
	s.removeState()
	var errs []error
	if d.last("Service.RuntimeDirectoryPreserve", "no") == "yes" {
		return nil
	}
	for _, name := range d.list("Service.RuntimeDirectory") {
		errs = append(errs, s.runner.host.RemoveAll(path.Join("/run", name)))
	}
	return errors.Join(errs...)
}

// reload runs ExecReload.
func (s *service) reload(ctx context.Context) error {
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.unlock()
	s.mu.Lock()
	runs := s.main != nil
	s.mu.Unlock()
	if !runs {
		return &host.JobError{Result: "failed", Status: "it is not running"}
	}
	d, err := s.runner.definition(s.name) // use the current unit file
	if err != nil {
		return err
	}
	if len(d.commands["ExecReload"]) == 0 {
		return &host.JobError{Result: "failed", Status: "it has no ExecReload"}
	}
	l, err := s.prepare(d)
	if err != nil {
		return err
	}
	defer l.out.Close()
	for _, c := range d.commands["ExecReload"] {
		if err := s.runCommand(ctx, l, c); err != nil {
			if job, ok := errors.AsType[*host.JobError](err); ok {
				job.Cause = s.failureCause()
			}
			return err
		}
	}
	return nil
}

// failureCause returns why the unit exited, based on its output since it started.
func (s *service) failureCause() string {
	s.mu.Lock()
	from := s.logStart
	s.mu.Unlock()
	return host.Cause(s.runner.host.Tail(s.logPath(), from))
}
