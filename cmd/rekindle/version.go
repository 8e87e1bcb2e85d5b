package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"rekindle/internal/fips"
	"rekindle/internal/human"
)

func versionCommand() *cobra.Command {
	var format output
	command := &cobra.Command{
		Use:     "version",
		Short:   "print the agent's version",
		Example: `  rekindle version`,
		RunE: func(c *cobra.Command, _ []string) error {
			fields := map[string]string{"version": version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH, "fipsModule": fips.Module()}
			return format.print(c.OutOrStdout(), fields, func() { fmt.Fprintln(c.OutOrStdout(), versionLine()) }, 0)
		},
	}
	format.add(command)
	return command
}

func versionLine() string {
	module := human.When(fips.Module() != "", ", FIPS module "+fips.Module())
	return fmt.Sprintf("rekindle %s (%s %s/%s%s)", version, runtime.Version(), runtime.GOOS, runtime.GOARCH, module)
}

// commit derives the version of a `go install` build from Go's build information: its commit.
func commit(settings []debug.BuildSetting) string {
	revision, dirty := "unknown", ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(7, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	return revision + dirty
}
