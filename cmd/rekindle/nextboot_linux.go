package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/util"
	"github.com/spf13/cobra"

	"rekindle/agent"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/nextboot"
	"rekindle/agent/status/reasons"
	"rekindle/operator/etcd/access"
)

// askSystemdWithin limits a question about the agent's own unit.
const askSystemdWithin = 30 * time.Second

// rehearseBootCommand runs in a child process of the agent. It prints only its error.
func rehearseBootCommand() *cobra.Command {
	return &cobra.Command{
		Use:   nextboot.Command + " store|whole PUBLICATION",
		Short: "load and read the store as a boot does, for the agent",
		Args:  cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			options := access.Options{Root: c.Flag("root").Value.String(), Version: version, Logger: slog.New(slog.DiscardHandler)}
			err := options.Loader().Rehearse(c.Context(), nextboot.Depth(args[0]), args[1])
			if err == nil && hasSystemd(options.Root) {
				err = askSystemBus(c.Context())
			}
			switch {
			case errors.Is(err, nextboot.ErrStoreFails):
				return exit{nextboot.ExitStoreFails, errors.New(reasons.Message(err))}
			case err != nil:
				return errors.New(reasons.Message(err))
			}
			return nil
		},
	}
}

func hasSystemd(root string) bool { return !host.New(root).Simulated() && util.IsRunningSystemd() }

// askSystemBus returns an error if a new agent could start no unit.
func askSystemBus(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askSystemdWithin)
	defer cancel()

	systemd := host.NewSystemd(nil)
	defer systemd.Close()
	_, err := systemd.State(ctx, plan.AgentUnit)
	return err
}

// addRehearsal lets the agent try its next start. The caller calls close when the agent has ended.
func addRehearsal(ctx context.Context, options *agent.Options) (close func(), err error) {
	program, err := os.Executable()
	options.Rehearse = nextboot.InChild(program, options.Root)
	if err != nil || !hasSystemd(options.Root) {
		return func() {}, err
	}

	ctx, cancel := context.WithTimeout(ctx, askSystemdWithin)
	defer cancel()
	systemd := host.NewEarlySystemd(options.Logger)
	state, err := systemd.State(ctx, plan.AgentUnit)
	if err == nil && state.Active != "active" && state.Active != "activating" { // somebody runs the agent by hand
		return systemd.Close, nil
	}

	options.Service = &nextboot.Service{Manager: systemd}
	if options.Service.StartedWith, err = systemd.Definition(ctx, plan.AgentUnit); err != nil {
		options.Logger.Warn("cannot ask systemd how it has started the agent, so the next changed file restarts it", "error", err)
	}
	return systemd.Close, nil
}

// revertStartCommand is what rekindle-revert.service runs.
func revertStartCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "revert-start",
		Short: "take published files back if the agent does not start with them; used by the node's systemd units",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if os.Getenv("NOTIFY_SOCKET") == "" || os.Getenv(host.RootEnv) != "" {
				return errors.New("only rekindle-revert.service runs this command")
			}

			logger := new(globalFlags).logger(os.Stderr)
			systemd := host.NewEarlySystemd(logger)
			defer systemd.Close()
			r := nextboot.Rehearsal{Host: host.New("/"), Units: systemd, Logger: logger, Service: &nextboot.Service{Manager: systemd}}
			return r.Watch(c.Context(), func() error { return host.Notify(host.Ready) })
		},
	}
}
