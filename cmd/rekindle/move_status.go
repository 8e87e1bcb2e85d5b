package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd"
	"rekindle/operator/move"
)

func moveStatusCommand(flags *moveFlags) *cobra.Command {
	var format output
	var endpoint string
	command := &cobra.Command{
		Use:   "status STORE",
		Short: "compare the old control plane with the new one, and show the next step and the way back",
		Long: `Exits with 0 when the move is done, with 1 if a difference blocks it, and otherwise with 3. The JSON has "next",
"wayBack", "oldMembers", "newMembers", "unreachable" and "comparison".`,
		Example: `  rekindle move status s3://my-bucket/prod --live https://10.0.1.5:2379   # before the cluster is adopted
  rekindle move status s3://my-bucket/prod`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			m, err := flags.open(c, args[0])
			if err != nil {
				return err
			}
			if m.Record != nil && !m.MovedIn && m.Record.Move == "" {
				return exit{exitUsage, errors.New("the store has a cluster that was created in it: move into an unused prefix")}
			}

			m.observe(c.Context(), endpoint)
			report, code := move.Assess(m.Facts), exitNotYet
			switch report.Next.Name {
			case move.StepDone:
				code = 0
			case move.StepCompare:
				code = exitFailed
			}
			return format.print(c.OutOrStdout(), report, func() { report.Print(c.OutOrStdout()) }, code)
		},
	}
	format.add(command)
	set := command.Flags()
	set.StringVar(&endpoint, "live", "", "client URL of one of the old etcd's members, until it is adopted")
	set.StringArrayVar(&flags.members, "member", nil, "with --live: NAME=ADDRESS for a member whose host name does not resolve here; can be repeated")
	return command
}

// observe asks the cluster through the members in the record, or else through the endpoint.
func (m *moveContext) observe(ctx context.Context, endpoint string) {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()

	var members []etcd.Member
	switch {
	case m.Record != nil && len(m.Record.Members) > 0:
		members = m.Record.Members
	case endpoint != "":
		members, m.Unreachable = m.etcd.Discover(ctx, endpoint)
	}
	if len(members) > 0 && m.Unreachable == nil {
		m.Cluster, m.Unreachable = move.Observe(ctx, m.etcd, members, m.Ours)
	}
	if m.Unreachable != nil {
		m.Cluster = nil
	}
}
