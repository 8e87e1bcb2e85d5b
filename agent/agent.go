// Package agent is the top level of the node agent. Run boots the node (boot.go), and then keeps it in line with its plan (resync.go).
// Meanwhile the services run (services.go). Package load makes the plans, and package machine applies them.
package agent

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/join"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/status"
	"rekindle/agent/status/metrics"
	"rekindle/internal/log"
)

// Paths on the node that the agent owns.
const (
	TimelinePath = "/var/lib/rekindle/boot.json" // the timeline of the last boot
	StatusPath   = "/run/rekindle/status.json"
)

// ErrRestart means that the caller must call Run again, for instance because a publication has changed the node's name.
var ErrRestart = follower.ErrRestart

// Options are set from the command line.
type Options struct {
	Root    string // "/", or the directory of a simulated node
	Version string
	Units   apply.Units // the service manager; the agent does not close it
	Logger  *slog.Logger
	Tail    *log.Tail        // follows Logger; it may be nil
	Console io.Writer        // receives one line at the end of a boot; may be nil
	Again   <-chan os.Signal // each signal triggers a resync (SIGHUP)
	Once    bool             // exit after the first boot attempt

	Rehearse func(context.Context, nextboot.Depth, string) error // calls Loader.Rehearse in a new process; without it, the next boot is not tried
	Service  *nextboot.Service                                   // nil unless systemd runs the agent
}

// Run retries the boot until it succeeds, then keeps the node in line with its plan until ctx ends.
func Run(ctx context.Context, options Options) (err error) {
	a := newAgent(options)
	unlock, err := node.LockAgent(a.Host)
	if err != nil {
		return err
	}
	defer unlock()
	path, err := a.Host.Path(StatusPath)
	if err != nil {
		return err
	}
	a.Recorder = status.NewRecorder(path, a.Version, a.Logger)
	a.Metrics = metrics.New(a.Recorder, join.Reasons()...)
	if a.Once {
		a.Recorder.SetOnce() // so the status does not treat the agent's exit as a problem
	}
	defer func() { err = errors.Join(err, a.Recorder.Close()) }()
	defer a.Background.Wait()
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	a.restart = func() { stop(ErrRestart) }
	a.Spawn = func(loop func(context.Context)) { a.Background.Go(func() { loop(running) }) }
	a.services.Supervisor, a.services.Restart = service.NewSupervisor(a.Spawn, a.Logger), a.restart
	a.Spawn(a.feedWatchdog)
	a.Spawn(a.bulletins.Run)
	if !a.Once {
		a.Spawn(a.endUnbooted)
		a.Spawn(a.resumeDataServices)
	}

	a.master.Recover()
	a.chooser.Self.Running = a.rollouts.Running()
	if err = a.rehearser.BeforeBoot(running); err == nil {
		err = a.bootUntilReady(running)
	}
	if err == nil && !a.Once {
		a.resyncLoop(running)
	}
	switch {
	case ctx.Err() != nil:
		a.readiness.Stopping()
		return nil // a requested stop is not a failure
	case running.Err() != nil:
		return ErrRestart
	}
	return err
}

// feedWatchdog tells systemd that the agent is alive, until ctx ends.
func (a *Agent) feedWatchdog(ctx context.Context) {
	if err := host.Watchdog(ctx, a.Logger, a.alive); err != nil {
		a.Logger.Warn("watchdog", "error", err)
	}
}

// alive blocks when the status recorder is deadlocked, so the watchdog notices. Every wait and step goes through the recorder.
func (a *Agent) alive() error {
	a.Recorder.Snapshot()
	return nil
}
