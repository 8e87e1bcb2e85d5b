package fakesystemd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"rekindle/agent/apply"
)

// stateDir holds the state of started units. It is under /run, so a reboot clears it.
const stateDir = "/run/rekindle/units"

// Unit phases, saved for the next runner.
const (
	phaseStarting = "starting" // the start is incomplete and may have no process yet; it must be redone
	phaseRunning  = "running"
	phaseExited   = "exited" // RemainAfterExit
)

// savedState is the content of <stateDir>/<unit>.json.
type savedState struct {
	Phase string `json:"phase"`
	PID   int    `json:"pid,omitempty"`
	Ticks uint64 `json:"ticks,omitempty"` // when the process started
	Boot  string `json:"boot"`            // the machine's boot ID
	Start string `json:"start,omitempty"` // the value of startEnv
}

func bootID() string {
	data, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(data))
}

// saveState records the unit's phase and main process.
func (s *service) saveState(phase string) error {
	s.mu.Lock()
	state := savedState{Phase: phase, Boot: bootID(), Start: s.startID}
	if s.main != nil && phase == phaseRunning {
		state.PID, state.Ticks = s.main.pid, s.main.ticks
	}
	s.mu.Unlock()
	data, err := json.Marshal(state)
	if err != nil {
		return err
	}
	h := s.runner.host
	if err := h.MkdirAll(stateDir); err != nil {
		return err
	}
	_, err = h.Write(context.Background(), apply.File{Path: s.statePath(), Mode: 0o600, Content: data, DeferSync: true})
	return err
}

func (s *service) statePath() string { return path.Join(stateDir, s.name+".json") }

func (s *service) removeState() {
	if err := s.runner.host.Remove(s.statePath()); err != nil {
		s.runner.log.Warn("cannot remove the unit's state file", "unit", s.name, "err", err)
	}
}

// adoptAll takes over the units that a previous runner started.
func (r *Runner) adoptAll() error {
	names, err := r.host.List(stateDir)
	if err != nil {
		return err
	}
	var errs []error
	for _, file := range names {
		if name, ok := strings.CutSuffix(file, ".json"); ok && !strings.HasPrefix(name, ".") {
			errs = append(errs, r.unit(name).adopt())
		}
	}
	return errors.Join(errs...)
}

func (s *service) adopt() error {
	data, err := s.runner.host.Read(s.statePath())
	if err != nil {
		return err
	}
	var state savedState
	if err := json.Unmarshal(data, &state); err != nil || state.Boot != bootID() {
		s.removeState() // written before a reboot, or truncated by a power loss, which implies a reboot
		return nil
	}
	d, err := s.runner.definition(s.name)
	if err != nil { // the unit file is missing or invalid, but the unit must remain stoppable
		d = &definition{unitFile: &unitFile{name: s.name}, kind: "simple", stopTimeout: 90 * time.Second}
	}
	s.mu.Lock()
	s.def = d
	s.mu.Unlock()
	if state.Phase == phaseExited {
		s.set("active", "exited")
		return nil
	}
	if state.Phase == phaseStarting {
		if err := s.terminateStrays(d, state.Start); err != nil {
			s.runner.log.Warn("cannot clean up after an interrupted start", "unit", s.name, "err", err)
		}
		s.removeState() // last, in case this runner is killed too; a surviving process makes the next start fail with the cause
		return nil
	}
	p, err := s.runner.adopt(state.PID, state.Ticks)
	if err != nil {
		return fmt.Errorf("unit %s: %w", s.name, err)
	}
	if p == nil {
		s.removeState()
		s.runner.log.Info("unit ended while no agent ran", "unit", s.name)
		if d.restart {
			s.scheduleRestart(d)
		} else {
			s.set("failed", "failed")
		}
		return nil
	}
	s.mu.Lock()
	s.main = p
	s.mu.Unlock()
	s.set("active", "running")
	s.supervise(d, p)
	return nil
}
