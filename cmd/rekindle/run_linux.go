package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/spf13/cobra"

	"rekindle/agent"
	"rekindle/agent/host"
	"rekindle/agent/host/fakesystemd"
	"rekindle/agent/status/display"
	"rekindle/internal/heap"
	"rekindle/internal/log"
)

func runCommand(shared *globalFlags) *cobra.Command {
	var units string
	var once bool
	command := &cobra.Command{
		Use:   "run",
		Short: "boot this node, then keep running and repair what drifts",
		Long: `Reads user-data and tags, pulls the role's assets, writes the configuration, starts the units, and reports the result on
the console. It then keeps running and repairs drift. It is safe to restart at any time; SIGHUP triggers a resync.

It also resyncs every timeouts.resync. If the boot fails, it retries with backoff, and prints one line on the console
for each new reason. When a publication changes the settings of one of the agent's services, that service restarts, and
the process keeps running.`,
		Example: `  rekindle run   # as rekindle.service does
  rekindle run --once --verbose`,
		RunE: func(c *cobra.Command, _ []string) error {
			return run(c.Context(), shared, units, once, c.ErrOrStderr())
		},
	}
	command.Flags().StringVar(&units, "units", "", "how units are run: systemd or process (default: systemd if it is PID 1)")
	command.Flags().BoolVar(&once, "once", false, "exit after the first boot attempt, with 0 or 1; the kubelet restarts without waiting for its wave")
	return command
}

func run(ctx context.Context, shared *globalFlags, kind string, once bool, stderr io.Writer) error {
	options := shared.agentOptions(stderr)
	options.Tail = new(log.Tail)
	options.Logger = options.Tail.Follow(options.Logger)
	closeUnits, err := openUnits(&options, kind)
	if err != nil {
		return err
	}
	defer closeUnits()
	resync := make(chan os.Signal, 1)
	signal.Notify(resync, syscall.SIGHUP)
	defer signal.Stop(resync)
	options.Console, options.Again, options.Once = console(shared.root, stderr), resync, once
	closeRehearsal, err := addRehearsal(ctx, &options)
	if err != nil {
		return err
	}
	defer closeRehearsal()
	heap.Limit()
	err = agent.Run(ctx, options)
	for errors.Is(err, agent.ErrRestart) {
		err = agent.Run(ctx, options)
	}
	if err == nil || errors.Is(err, syscall.EWOULDBLOCK) {
		return err // nothing has reported this error yet
	}
	return exit{code: exitFailed} // already reported on the console and in the log
}

// agentOptions returns the options that all commands share, as the agent takes them.
func (c *globalFlags) agentOptions(stderr io.Writer) agent.Options {
	o := c.options(stderr)
	return agent.Options{Root: o.Root, Version: o.Version, Logger: o.Logger}
}

// console returns the machine's console or, for a simulated node, a file below its root.
func console(root string, stderr io.Writer) io.Writer {
	if isJournal, err := journal.StderrIsJournalStream(); err == nil && isJournal {
		stderr = nil // the journal has the line already
	}
	if !host.New(root).Simulated() {
		return display.Console{Also: stderr}
	}
	return display.Console{Path: filepath.Join(root, "dev/console"), Also: stderr}
}

// openUnits sets options.Units to the unit manager of the given kind.
func openUnits(options *agent.Options, kind string) (close func(), err error) {
	if kind == "" {
		kind = "process"
		if hasSystemd(options.Root) {
			kind = "systemd"
		}
	}
	switch kind {
	case "systemd":
		units := host.NewSystemd(options.Logger)
		options.Units = units
		return units.Close, nil
	case "process":
		units, err := fakesystemd.New(host.New(options.Root), options.Logger, nil)
		if err != nil {
			return nil, err
		}
		options.Units = units
		return units.Close, nil
	}
	return nil, exit{exitUsage, fmt.Errorf("--units %q: use systemd or process", kind)}
}
