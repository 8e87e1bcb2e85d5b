package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/health/repair"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/status"
)

// The exit codes of node-problem-detector's custom plugins, besides 0.
const (
	exitProblem = 1
	exitUnknown = 2
)

func healthCommand(shared *globalFlags) *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:   "health [CHECK...]",
		Short: "run the node's health checks now",
		Long: `Runs the same checks as the agent, even if the agent is stopped, and changes nothing. Exits with 0 when all pass, with 1
when a check fails, and with 2 when none fails but one is inconclusive. With one CHECK it prints one line, as
node-problem-detector's custom plugins do. It needs root.`,
		Example: `  rekindle health
  rekindle health disk
  rekindle health --format json | jq -r '.[] | select(.state == "failed") | .name'`,
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, names []string) error {
			logger := shared.logger(c.ErrOrStderr())
			units := host.NewSystemd(logger) // it connects only when a check of a real machine asks it
			defer units.Close()

			checks, err := repair.LoadChecks(node.New(shared.root, version, units, logger, true))
			if errors.Is(err, fs.ErrNotExist) {
				err = fmt.Errorf("the agent has not applied a plan since this node booted: see rekindle status (%w)", err)
			}
			if err != nil {
				return exit{exitUnknown, err}
			}
			if checks, err = selectChecks(checks, names); err != nil {
				return exit{exitUnknown, err}
			}
			var results []status.Check
			for _, check := range checks {
				results = append(results, repair.Run(c.Context(), check).Sanitized())
			}
			exitCode := 0
			for _, r := range results {
				switch {
				case r.State == status.CheckFailed:
					exitCode = exitProblem
				case r.State == status.CheckUnknown && exitCode == 0:
					exitCode = exitUnknown
				}
			}
			return format.print(c.OutOrStdout(), results, func() { printHealth(c.OutOrStdout(), results, len(names) == 1) }, exitCode)
		},
	}
	format.add(command)
	return command
}

func selectChecks(checks []repair.Check, names []string) ([]repair.Check, error) {
	var known []string
	for _, c := range checks {
		known = append(known, c.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("this node has no check %q: use %s", name, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(checks, func(c repair.Check) bool { return len(names) > 0 && !slices.Contains(names, c.Name) }), nil
}

func printHealth(w io.Writer, results []status.Check, line bool) {
	if line {
		fmt.Fprintln(w, cmp.Or(results[0].Message, results[0].Name+" is ok"))
		return
	}
	rows := [][]string{{"CHECK", "STATE", "MESSAGE"}}
	for _, r := range results {
		rows = append(rows, []string{r.Name, r.State, r.Message})
	}
	printTable(w, rows)
}
