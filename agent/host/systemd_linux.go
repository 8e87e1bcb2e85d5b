package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"rekindle/agent/apply"
)

// Systemd runs units through systemd's D-Bus interface. It connects on first use and reconnects when the connection is lost, for
// example after a bus restart or daemon-reexec.
type Systemd struct {
	Dial    func(ctx context.Context) (*dbus.Conn, error)                  // connects to systemd
	DialBus func(ctx context.Context) (*godbus.Conn, error)                // connects to the system bus, for a single call
	Journal func(ctx context.Context, unit string, since time.Time) string // returns the cause of a unit's failure from its log
	log     *slog.Logger

	mu   sync.Mutex
	conn *dbus.Conn
}

var _ apply.Units = (*Systemd)(nil)

// NewSystemd returns a client for the local systemd. The caller closes it.
func NewSystemd(log *slog.Logger) *Systemd {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Systemd{Dial: dbus.NewWithContext, DialBus: dialSystemBus, Journal: journalCause, log: log}
}

// Close ends the connection.
func (s *Systemd) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

const (
	dialAttempts = 5 // a bus that restarts is back within a second or two
	dialPause    = 200 * time.Millisecond
	jobPoll      = 2 * time.Second // how often to poll a job whose completion signal may have been missed
)

// connect returns the current connection, or dials a new one if it was lost.
func (s *Systemd) connect(ctx context.Context) (*dbus.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil && s.conn.Connected() {
		return s.conn, nil
	}
	if s.conn != nil {
		s.log.Warn("connection to systemd lost")
		s.conn.Close()
		s.conn = nil
	}
	var err error
	for try := range dialAttempts {
		// The connection outlives the call that needed it first.
		if s.conn, err = s.Dial(context.WithoutCancel(ctx)); err == nil {
			return s.conn, nil
		}
		s.conn = nil
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("systemd: %w: %w", context.Cause(ctx), err)
		case <-time.After(dialPause<<try/2 + rand.N(dialPause)):
		}
	}
	return nil, fmt.Errorf("systemd: %w (is systemd this machine's init, and does this user have access to it?)", err)
}

// call runs f, and retries once on a new connection if the connection was lost.
func (s *Systemd) call(ctx context.Context, f func(*dbus.Conn) error) error {
	for try := 0; ; try++ {
		conn, err := s.connect(ctx)
		if err != nil {
			return err
		}
		if err = f(conn); err == nil || try > 0 || !isConnectionLost(err) && conn.Connected() {
			return err
		}
		s.mu.Lock()
		if s.conn == conn {
			s.conn.Close()
			s.conn = nil
		}
		s.mu.Unlock()
	}
}

// isConnectionLost reports whether err means that the connection closed. The exact error depends on whether the socket or its reader
// noticed first.
func isConnectionLost(err error) bool {
	closed := []error{godbus.ErrClosed, net.ErrClosed, io.ErrClosedPipe, io.EOF, unix.EPIPE, unix.ECONNRESET}
	return slices.ContainsFunc(closed, func(target error) bool { return errors.Is(err, target) })
}

// Stopping reports whether systemd is shutting the machine down.
func (s *Systemd) Stopping(ctx context.Context) (stopping bool, err error) {
	err = s.call(ctx, func(conn *dbus.Conn) error {
		state, err := conn.SystemStateContext(ctx)
		stopping = err == nil && state.Value.Value() == "stopping"
		return err
	})
	return stopping, err
}

// Reload implements apply.Units.
func (s *Systemd) Reload(ctx context.Context) error {
	return s.call(ctx, func(c *dbus.Conn) error { return c.ReloadContext(ctx) })
}

// State implements apply.Units.
func (s *Systemd) State(ctx context.Context, name string) (apply.UnitState, error) {
	var st apply.UnitState
	err := s.call(ctx, func(c *dbus.Conn) error {
		p, err := c.GetUnitPropertiesContext(ctx, name)
		if err != nil {
			return err
		}
		st = apply.UnitState{
			Load: text(p["LoadState"]), Active: text(p["ActiveState"]), Sub: text(p["SubState"]), File: text(p["UnitFileState"]),
		}
		if at, _ := p["ConditionTimestamp"].(uint64); at != 0 && st.Active == "inactive" {
			held, _ := p["ConditionResult"].(bool)
			st.Skipped = !held
		}
		if !strings.HasSuffix(name, ".service") || st.Load != "loaded" {
			return nil
		}
		p, err = c.GetUnitTypePropertiesContext(ctx, name, "Service")
		if err != nil {
			return err
		}
		st.Type = text(p["Type"])
		st.Remain, _ = p["RemainAfterExit"].(bool)
		st.PID, _ = p["MainPID"].(uint32)
		return nil
	})
	return st, err
}

func text(v any) string {
	s, _ := v.(string)
	return s
}

// unitJob is a job submitted to systemd.
type unitJob struct {
	verb, name string
	began      time.Time
}

// jobs maps each job type to its D-Bus call, which sends the job's result to the channel.
var jobs = map[string]func(c *dbus.Conn, ctx context.Context, name, mode string, end chan<- string) (int, error){
	"start":   (*dbus.Conn).StartUnitContext,
	"restart": (*dbus.Conn).RestartUnitContext,
	"reload":  (*dbus.Conn).ReloadUnitContext,
	"stop":    (*dbus.Conn).StopUnitContext,
}

// Do implements apply.Units.
func (s *Systemd) Do(ctx context.Context, verb, name string) error {
	start, known := jobs[verb]
	if !known {
		return fmt.Errorf("unit %s: %q is not start, restart, reload or stop", name, verb)
	}
	st, err := s.State(ctx, name)
	if err != nil {
		return err
	}
	switch {
	case verb == "stop" && st.Load == "not-found" && st.Active == "inactive":
		return nil
	case st.Load == "not-found":
		return fmt.Errorf("unit %s not found", name)
	case st.Load == "masked" && verb != "stop":
		return fmt.Errorf("unit %s is masked (systemctl unmask %[1]s)", name)
	}
	if verb == "start" || verb == "restart" {
		// Even a unit that has not failed yet may be close to its start limit.
		if err := s.call(ctx, func(c *dbus.Conn) error { return c.ResetFailedUnitContext(ctx, name) }); err != nil {
			s.log.Debug("reset-failed", "unit", name, "err", err)
		}
	}
	var conn *dbus.Conn
	j := unitJob{verb, name, time.Now()}
	done := make(chan string, 1) // buffered, so that an abandoned job never blocks the connection
	if err := s.call(ctx, func(c *dbus.Conn) error {
		conn = c
		_, err := start(c, ctx, name, "replace", done)
		return err
	}); err != nil {
		return s.failure(ctx, j, "failed", err.Error())
	}
	return s.await(ctx, conn, done, j)
}

// await waits for a job to finish. It polls the unit if the connection is lost, because the completion signal may be missed.
func (s *Systemd) await(ctx context.Context, conn *dbus.Conn, done <-chan string, j unitJob) error {
	poll := time.NewTicker(jobPoll)
	defer poll.Stop()
	for {
		select {
		case result := <-done:
			return s.checkResult(ctx, j, result)
		case <-ctx.Done():
			return s.failure(ctx, j, "timeout", fmt.Sprintf("the job did not finish: %v", context.Cause(ctx)))
		case <-poll.C:
			if conn.Connected() {
				continue
			}
			pending, err := s.pending(ctx, j.name)
			if err != nil {
				return err
			}
			if !pending {
				return s.checkResult(ctx, j, "unknown")
			}
		}
	}
}

// pending reports whether systemd still has a job for the unit.
func (s *Systemd) pending(ctx context.Context, name string) (pending bool, err error) {
	err = s.call(ctx, func(c *dbus.Conn) error {
		p, err := c.GetUnitPropertiesContext(ctx, name)
		if err != nil {
			return err
		}
		if job, ok := p["Job"].([]any); ok && len(job) > 0 { // (id, path); an id of 0 is no job
			id, _ := job[0].(uint32)
			pending = id != 0
		}
		return nil
	})
	return pending, err
}

// checkResult turns a job's result into an error.
func (s *Systemd) checkResult(ctx context.Context, j unitJob, result string) error {
	switch result {
	case "done", "skipped": // skipped: there was nothing to do
		return nil
	case "unknown": // the signal was missed; infer the result from the unit's state
		st, err := s.State(ctx, j.name)
		if err != nil {
			return err
		}
		up := st.Active == "active" || st.Active == "reloading"
		if j.verb == "stop" && !up || up || st.Active == "inactive" {
			return nil
		}
	}
	return s.failure(ctx, j, result, "")
}

// diagnosisTimeout bounds the queries for a failure's cause, which run even after the job's deadline.
const diagnosisTimeout = 3 * time.Second

// failure returns a JobError with systemd's result, the exit status and the cause from the journal.
func (s *Systemd) failure(ctx context.Context, j unitJob, result, status string) error {
	job := &JobError{Result: result, Status: status}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), diagnosisTimeout)
	defer cancel()
	err := s.call(ctx, func(c *dbus.Conn) error {
		p, err := c.GetUnitTypePropertiesContext(ctx, j.name, "Service")
		if err != nil {
			return err
		}
		if r := text(p["Result"]); r == "timeout" {
			job.Result = r
		}
		if job.Status == "" {
			job.Status = exitStatus(p)
		}
		return nil
	})
	if err != nil {
		s.log.Debug("properties of a failed unit", "unit", j.name, "err", err)
	}
	job.Cause = s.Journal(ctx, j.name, j.began)
	return job
}

// exitStatus describes how the main process exited, and falls back to the unit's result if another command failed.
func exitStatus(p map[string]any) string {
	code, _ := p["ExecMainCode"].(int32)
	status, _ := p["ExecMainStatus"].(int32)
	result := text(p["Result"])
	switch {
	case code == 1 && status != 0: // CLD_EXITED
		return Exit{Code: int(status)}.String()
	case code == 2 || code == 3: // CLD_KILLED, CLD_DUMPED
		return Exit{Signal: unix.Signal(status)}.String()
	case result != "" && result != "success":
		return result
	}
	return ""
}

// journalCause returns why a unit started after since has exited. It ignores output from the preceding stop.
func journalCause(ctx context.Context, unit string, since time.Time) string {
	out, err := exec.CommandContext(ctx, "journalctl", "-u", unit, "--since", "@"+strconv.FormatInt(since.Unix(), 10), "-n", "5000", "--no-pager", "-o", "cat").Output()
	if err != nil {
		return ""
	}
	log := string(out)
	if _, after, ok := strings.Cut("\n"+log, "\nStarting "); ok { // systemd's own line
		log = after
	}
	return Cause(log)
}

// causeWindow is how far back Cause reads a unit's log. It covers several restarts of a unit that keeps failing.
const causeWindow = time.Minute

// Cause returns why a unit has just failed, based on its log, or "".
func (s *Systemd) Cause(ctx context.Context, name string) string {
	return s.Journal(ctx, name, time.Now().Add(-causeWindow))
}

// Enable implements apply.Units.
func (s *Systemd) Enable(ctx context.Context, name string, on bool) (changed bool, err error) {
	st, err := s.State(ctx, name)
	if err != nil {
		return false, err
	}
	if !on {
		if st.Load == "not-found" || st.File != "enabled" && st.File != "enabled-runtime" {
			return false, nil
		}
		err = s.call(ctx, func(c *dbus.Conn) error {
			changes, err := c.DisableUnitFilesContext(ctx, []string{name}, st.File == "enabled-runtime")
			changed = len(changes) > 0
			return err
		})
		return changed, err
	}
	switch {
	case st.Load == "not-found":
		return false, fmt.Errorf("unit %s not found", name)
	case st.File == "enabled":
		return false, nil
	}
	err = s.call(ctx, func(c *dbus.Conn) error {
		_, changes, err := c.EnableUnitFilesContext(ctx, []string{name}, false, true)
		changed = len(changes) > 0
		return err
	})
	return changed, err
}
