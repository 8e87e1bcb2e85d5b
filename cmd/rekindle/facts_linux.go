package main

import (
	"github.com/spf13/cobra"
)

func factsCommand(shared *globalFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "facts",
		Short: "print what the agent knows about this node, as JSON",
		Long:  `Prints the instance, its tags and the machine. It waits at most 15 s for tags; a boot waits longer.`,
		Example: `  rekindle facts > facts.json
  rekindle plan --config cluster.yaml --facts facts.json # the same plan, on a laptop`,
		RunE: func(c *cobra.Command, _ []string) error {
			observed, err := shared.options(c.ErrOrStderr()).Loader().Facts(c.Context())
			if err != nil {
				return err
			}
			return format.write(c.OutOrStdout(), observed)
		},
	}
	format.offer(command, "json", "yaml")
	return command
}
