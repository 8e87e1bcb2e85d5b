package main

import (
	"github.com/spf13/cobra"

	"rekindle/agent/etcd/datadir"
)

// withHidden adds the commands that only the agent, its units and the packages' build run. Neither --help nor the manual lists them.
func withHidden(root *cobra.Command) *cobra.Command {
	for _, command := range append(unitCommands(), etcdOfflineCommand(), manPagesCommand()) {
		command.Hidden = true
		root.AddCommand(strict(command))
	}
	return root
}

// etcdOfflineCommand runs in a child process of the agent, so that damaged data can crash or hang only that process.
func etcdOfflineCommand() *cobra.Command {
	return &cobra.Command{
		Use:       "etcd-offline check|members|rescue DIR",
		Short:     "examine a member's data directory, for the agent",
		Args:      cobra.ExactArgs(2),
		ValidArgs: []string{datadir.JobCheck, datadir.JobMembers, datadir.JobRescue},
		RunE: func(c *cobra.Command, args []string) error {
			return datadir.Offline(c.Context(), args[0], args[1], c.OutOrStdout())
		},
	}
}
