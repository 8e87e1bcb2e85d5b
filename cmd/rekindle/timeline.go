package main

import (
	"bytes"
	"os"

	"github.com/spf13/cobra"

	"rekindle/agent/status/progress"
	"rekindle/operator/status/timeline"
)

func timelineCommand(shared *globalFlags) *cobra.Command {
	var picture string
	command := &cobra.Command{
		Use:   "timeline [BOOT.JSON]",
		Short: "show how long each step of the last boot took",
		Example: `  rekindle timeline
  rekindle timeline --svg boot.svg
  aws s3 cp s3://BUCKET/PREFIX/nodes/i-0123/boot.json . && rekindle timeline boot.json`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			path := shared.path(timelinePath)
			if len(args) == 1 {
				path = args[0]
			}
			boot, err := progress.ReadTimeline(path)
			if err != nil {
				return err
			}
			if picture == "" {
				_, width := terminal(c.OutOrStdout())
				return timeline.DrawText(c.OutOrStdout(), boot, width)
			}
			var out bytes.Buffer
			if err := timeline.DrawSVG(&out, boot); err != nil {
				return err
			}
			return os.WriteFile(picture, out.Bytes(), 0o666)
		},
	}
	command.Flags().StringVar(&picture, "svg", "", "write a picture to this file instead")
	return command
}
