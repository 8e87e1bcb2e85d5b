package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"rekindle/agent"
	"rekindle/agent/health/guard"
	"rekindle/agent/health/watchdog"
	"rekindle/agent/host"
	"rekindle/agent/status/display"
)

// guardBootCommand is what rekindle-guard.service runs.
func guardBootCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "guard-boot",
		Short: "power the only master off if it no longer boots; used by the node's systemd units",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if os.Getenv("NOTIFY_SOCKET") == "" || os.Getenv(host.RootEnv) != "" {
				return errors.New("only rekindle-guard.service runs this command")
			}

			h, logger := host.New("/"), new(globalFlags).logger(os.Stderr)
			systemd := host.NewEarlySystemd(logger)
			defer systemd.Close()
			dog := &watchdog.Watchdog{Host: h, Systemd: systemd, Logger: logger}
			g := &guard.Guard{Host: h, Logger: logger, Console: display.Console{}, StatusPath: agent.StatusPath,
				Arm: dog.Rearm, PowerOff: systemd.PowerOff, Ready: func() error { return host.Notify(host.Ready) }}
			return g.Run(c.Context())
		},
	}
}
