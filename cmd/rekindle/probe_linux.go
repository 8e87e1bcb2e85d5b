package main

import (
	"context"
	"net/netip"

	"github.com/spf13/cobra"

	"rekindle/agent/health/newpod"
)

// probeConnectCommand runs in the pod that the agent starts as a probe.
func probeConnectCommand() *cobra.Command {
	return &cobra.Command{
		Use:   newpod.Verb + " ADDRESS:PORT",
		Short: "connect to a Service from inside a pod, for the agent",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			address, err := netip.ParseAddrPort(args[0])
			if err != nil {
				return usageError(c, err)
			}

			// The kubelet sends SIGTERM to a container that it does not know. The tries end before its SIGKILL.
			if err := newpod.Connect(context.WithoutCancel(c.Context()), address); err != nil {
				return exit{newpod.ExitCode(err), err}
			}
			return nil
		},
	}
}
