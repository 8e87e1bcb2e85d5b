// Package fakesystemd runs the services of a simulated node as plain processes. It supports the directives that the roles' units use,
// plus those that the tests of the systemd client need (ExecStartPre, ExecReload, Requires, start limits and stop timeouts). It rejects
// others that would affect what runs. Real nodes use systemd through package host.
package fakesystemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

// Runner runs units as plain processes, for nodes without systemd: the lab, where a node is a directory, and
// containers. It needs no privileges and only starts programs below its root. Its processes outlive it, and the next runner with
// the same root adopts them.
//
// It is not a sandbox: processes see the real machine. Absolute paths in arguments are rewritten to point below the root. A process
// must resolve paths in its own files against REKINDLE_ROOT.
type Runner struct {
	host *host.Host
	log  *slog.Logger
	env  map[string]string

	ctx     context.Context // ends when the runner is closed
	close   context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	units map[string]*service
}

var _ apply.Units = (*Runner)(nil)

// New returns a runner that has adopted the units of the previous runner with the same root. env is added to every unit's
// environment, but the unit's own settings take precedence. The caller closes the runner.
func New(h *host.Host, log *slog.Logger, env map[string]string) (*Runner, error) {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.Background())
	r := &Runner{host: h, log: log, env: env, ctx: ctx, close: cancel, units: map[string]*service{}}
	if err := r.adoptAll(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Close stops supervision and leaves the processes running.
func (r *Runner) Close() {
	r.close()
	r.running.Wait()
}

// StopAll stops all running units. They share ctx's deadline.
func (r *Runner) StopAll(ctx context.Context) error {
	r.mu.Lock()
	services := slices.Collect(maps.Values(r.units))
	r.mu.Unlock()
	var errs []error
	for _, s := range services {
		errs = append(errs, s.stop(ctx))
	}
	return errors.Join(errs...)
}

// Reload implements apply.Units. Unit files are read at every start, so there is nothing to do.
func (r *Runner) Reload(context.Context) error { return nil }

// State implements apply.Units.
func (r *Runner) State(_ context.Context, name string) (apply.UnitState, error) {
	s := r.unit(name)
	s.mu.Lock()
	st := apply.UnitState{Load: "loaded", Active: s.active, Sub: s.sub, Skipped: s.skipped}
	d := s.def
	s.mu.Unlock()
	u, err := loadUnit(r.host, name)
	switch {
	case err != nil:
		st.Load = "bad-setting"
	case u.masked:
		st.Load = "masked"
	case u.fragment == "" && d == nil:
		st.Load = "not-found"
	case u.fragment != "" && (d == nil || st.Active == "inactive" || st.Active == "failed"):
		if d, err = u.define(); err != nil {
			st.Load = "bad-setting"
		}
	}
	if d != nil {
		st.Type, st.Remain = d.kind, d.remain
	}
	if st.Load != "not-found" {
		st.File, err = r.fileState(u)
		return st, err
	}
	return st, nil
}

// Do implements apply.Units.
func (r *Runner) Do(ctx context.Context, verb, name string) error {
	s := r.unit(name)
	switch verb {
	case "start":
	case "restart":
		if err := s.stop(ctx); err != nil {
			return err
		}
	case "reload":
		return s.reload(ctx)
	case "stop":
		return s.stop(ctx)
	default:
		return fmt.Errorf("unit %s: %q is not start, restart, reload or stop", name, verb)
	}
	s.resetFailed()
	return r.start(ctx, name, nil)
}

// start starts a unit after the units it requires or wants. chain lists the units waiting for it, to break dependency cycles.
func (r *Runner) start(ctx context.Context, name string, chain []string) error {
	if slices.Contains(chain, name) || path.Ext(name) != ".service" && len(chain) > 0 { // skip dependencies such as network-online.target
		return nil
	}
	d, err := r.definition(name)
	if err != nil {
		return err
	}
	chain = append(slices.Clone(chain), name)
	for _, dep := range d.list("Unit.Requires") {
		if err := r.start(ctx, dep, chain); err != nil {
			return &host.JobError{Result: "dependency", Cause: err.Error()}
		}
	}
	for _, dep := range d.list("Unit.Wants") {
		if err := r.start(ctx, dep, chain); err != nil {
			r.log.Warn("optional dependency did not start", "unit", dep, "wanted by", name, "err", err)
		}
	}
	s := r.unit(name)
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.unlock()
	return s.start(ctx, d)
}

func (r *Runner) unit(name string) *service {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.units[name]
	if s == nil {
		s = &service{runner: r, name: name, jobLock: make(chan struct{}, 1), active: "inactive", sub: "dead"}
		r.units[name] = s
	}
	return s
}

// Cause returns why a unit has failed, based on its log since its last start, or "".
func (r *Runner) Cause(_ context.Context, name string) string { return r.unit(name).failureCause() }
