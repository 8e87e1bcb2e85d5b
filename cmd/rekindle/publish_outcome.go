package main

import (
	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/operator/directory/preview"
)

// outcome is the result of `rekindle publish`, for programs.
type outcome struct {
	Store       string              `json:"store"`
	DryRun      bool                `json:"dryRun"`
	Publication *assets.Publication `json:"publication,omitempty"` // the newest; absent in a dry run
	Unchanged   bool                `json:"unchanged"`             // it was the newest already; in a dry run, nothing would change
	Signed      bool                `json:"signed"`
	Changes     preview.Changes     `json:"changes"`
}

// printingOutcome runs publish. With JSON or YAML, the outcome takes the place of what that writes to standard output.
func (f *publishFlags) printingOutcome(c *cobra.Command, publish func() error) error {
	if !f.format.forPrograms() {
		return publish()
	}

	stdout := c.OutOrStdout()
	c.SetOut(c.ErrOrStderr())
	if err := publish(); err != nil {
		return err
	}
	f.outcome.Store, f.outcome.DryRun = f.at.Store, f.dryRun
	return f.format.write(stdout, f.outcome)
}
