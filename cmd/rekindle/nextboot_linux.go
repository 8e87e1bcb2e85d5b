package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"

	"rekindle/agent/host"
	"rekindle/agent/rollout/ownunit"
)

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

			systemd := host.NewSystemd(new(globalFlags).logger(os.Stderr))
			defer systemd.Close()
			return ownunit.Trial{Host: host.New("/"), Units: systemd}.Revert(c.Context(), func() error { return host.Notify(host.Ready) })
		},
	}
}
