package nextboot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"strings"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/host"
)

// Command is the hidden command that loads as a boot does. Its arguments are a Depth, and the ID of a publication or "".
const Command = "rehearse-boot"

// Depth says how much of a boot a rehearsal repeats.
type Depth string

// The depths.
const (
	StoreOnly Depth = "store" // it reads the newest manifest
	Whole     Depth = "whole" // it also loads the publication and the facts, which may cost a request to EC2
)

// LoadWithin limits that command. With less, a slow machine fails a good publication. With more, a bad one stops backups for longer.
const LoadWithin = 40 * time.Second

// ErrStoreFails is part of the error of a load if the store has responded, if only with an error. Command then exits with ExitStoreFails.
var ErrStoreFails = errors.New("the store responds")

// ExitStoreFails is an exit code of Command.
const ExitStoreFails = 3

// unitWithin is how long a unit may take to restart after its files have gone back. A longer time delays the other units, and the
// way back.
const unitWithin = 30 * time.Second

// Rehearsal tries the next start of one node's agent. It keeps its state on the disk. No apply may run during its calls.
type Rehearsal struct {
	Host   *host.Host
	Units  apply.Units
	Logger *slog.Logger

	// Load returns nil if a new process has loaded the publication with this ID from the disk, and has read the store.
	Load func(ctx context.Context, depth Depth, id string) error
	// Service is the agent's unit. It is nil if systemd does not run the agent.
	Service *Service
}

// InChild returns a Rehearsal.Load that runs the agent's program. A child has none of the agent's clients, connections and cached CAs.
func InChild(program, root string) func(context.Context, Depth, string) error {
	return func(ctx context.Context, depth Depth, id string) error {
		ctx, cancel := context.WithTimeout(ctx, LoadWithin+5*time.Second)
		defer cancel()

		child := exec.CommandContext(ctx, program, Command, "--root", root, string(depth), id)
		child.WaitDelay = time.Second
		said, err := child.CombinedOutput()
		if err == nil || len(said) == 0 {
			return err
		}

		line, _, _ := bytes.Cut(said, []byte("\n"))
		why := errors.New(strings.TrimPrefix(string(line), "rekindle: "))
		if child.ProcessState.ExitCode() == ExitStoreFails {
			return fmt.Errorf("%w: %w", ErrStoreFails, why)
		}
		return why
	}
}

// goBack restores the added files from a checkpoint, and returns the paths that have changed. A file that cannot be restored does
// not stop the others.
func (r *Rehearsal) goBack(ctx context.Context, to apply.Checkpoint, cause error) []string {
	engine := apply.Engine{Host: r.Host, Units: r.Units, Logger: r.Logger, Timeouts: config.Timeouts{Unit: unitWithin}}
	paths, err := engine.GoBack(ctx, to)
	if err != nil {
		r.Logger.Warn("cannot take all published files back", "error", err)
	}

	if len(paths) > 0 {
		r.Logger.Error("the agent's next start would fail, so published files have gone back", "path", names(paths), "error", cause)
	}
	return paths
}
