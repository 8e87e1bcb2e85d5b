package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

func renderCommand() *cobra.Command {
	var flags userDataFlags
	command := &cobra.Command{
		Use:   "render DIR [ADDON]",
		Short: "print the add-ons as the masters apply them",
		Long: `Renders charts, kustomizations, templates and placeholders for an example master. The output includes Secrets. ADDON is
a file or a directory below addons/. A single file keeps the line numbers that "rekindle check" and "rekindle status"
name.`,
		Example: `  rekindle render prod
  rekindle render prod addons/10-cilium`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) (err error) {
			d, err := flags.readDirectory(c.Context(), c.InOrStdin(), args[0])
			if err != nil {
				return exit{exitUsage, err}
			}
			defer func() { err = errors.Join(err, d.Close()) }()
			if d.Unrendered {
				return exit{exitUsage, fmt.Errorf("an add-on cannot be rendered: %w", d.Problems.Err())}
			}

			for _, problem := range d.Problems {
				fmt.Fprintln(c.ErrOrStderr(), problem)
			}
			if err := d.PrintAddons(c.OutOrStdout(), append(args, "")[1]); err != nil {
				return exit{exitUsage, err}
			}
			return nil
		},
	}
	command.Flags().StringArrayVar(&flags.configs, "config", nil, "file that overrides cluster.yaml, such as user-data; repeatable")
	flags.addGroups(command.Flags())
	return command
}
