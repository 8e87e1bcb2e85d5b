package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/status"
	"rekindle/agent/status/display"
	"rekindle/internal/human"
)

func statusCommand(shared *globalFlags) *cobra.Command {
	var wait bool
	var timeout time.Duration
	var format output
	var peers peersFlags
	var cluster clusterFlags
	command := &cobra.Command{
		Use:   "status [STORE...]",
		Short: "show the state of this node or, given a store, of the whole cluster",
		Long: `Exits with 0 when the node is ready, 1 when it failed, and 3 when it is not ready yet or degraded. With --peers it shows
the cluster's other nodes instead, and exits with 3 if that list is missing or stale. With a store it exits with 0 when
the cluster is healthy or asleep, 1 when it is down, and 3 when it is degraded or the store is unreadable. Several stores get
one line each, and the exit code of the worst.

See docs/reference/status.md for the fields.`,
		Example: `  rekindle status
  rekindle status s3://my-bucket/prod
  rekindle status staging prod
  rekindle status --wait --timeout 10m && echo ready
  rekindle status --format json | jq .reason
  rekindle status --peers --role master
  rekindle status --peers --format json | jq -r '.peers[] | select(.state == "dead") | .instance'`,
		RunE: func(c *cobra.Command, args []string) error {
			if err := peers.check(c); err != nil {
				return err
			}
			if len(args) > 1 {
				return cluster.printSeveral(c, args, shared, format)
			}
			whole, err := cluster.choose(c, args, shared)
			if err != nil {
				return err
			}
			if whole && !wait {
				timeout = 0
			}
			if whole {
				return cluster.printStatus(c, shared, format, timeout)
			}
			if peers.on {
				return peers.print(c, shared.path(peersPath), format)
			}
			now, err := readStatus(c.Context(), shared.path(statusPath), wait, timeout)
			if err != nil {
				return err
			}
			color := human.Colors(c.OutOrStdout())
			return format.print(c.OutOrStdout(), now, func() { _ = display.WriteStatus(c.OutOrStdout(), now, color) }, now.ExitCode())
		},
	}
	flags := command.Flags()
	flags.BoolVar(&wait, "wait", false, "wait until the node is ready or failed, or until the cluster is healthy")
	flags.DurationVar(&timeout, "timeout", 15*time.Minute, "how long to wait")
	format.add(command)
	peers.add(command)
	cluster.add(command)
	command.Args = cobra.ArbitraryArgs
	return command
}

func readStatus(ctx context.Context, path string, wait bool, timeout time.Duration) (*status.Status, error) {
	if wait {
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("not ready after %s", timeout))
		defer cancel()
		now, err := status.Wait(ctx, path)
		if now != nil && ctx.Err() != nil {
			return now, nil // the pending waits are more useful than "deadline exceeded"
		}
		if err != nil {
			return nil, exit{exitNotYet, err}
		}
		return now, nil
	}
	now, err := status.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exit{exitNotYet, fmt.Errorf("%s: the agent has not run since this node booted; start it: systemctl start rekindle. For a whole cluster, give its store", path)}
	}
	return now, err
}
