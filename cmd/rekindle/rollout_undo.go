package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/agent/human"
	"rekindle/agent/rollout/admin"
)

func rolloutUndoCommand(flags *rolloutFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "undo STORE [PUBLICATION]",
		Short: "publish the files of an earlier publication again",
		Long: `PUBLICATION is a serial or the start of an ID. The default is the last publication that all roles have reached,
or the one before the newest if all have reached that.`,
		Example: `  rekindle rollout undo s3://my-bucket/prod
  rekindle rollout undo s3://my-bucket/prod 7 --sign minisign.key`,
		Args: cobra.RangeArgs(1, 2),
	}
	flags.run = func(c *cobra.Command, args []string) error { return flags.undo(c, strings.Join(args, "")) }
	flags.addSigning(command.Flags())
	flags.addForce(command.Flags())
	return command
}

func (f *rolloutFlags) undo(c *cobra.Command, name string) error {
	ctx := c.Context()
	state, err := f.read(ctx)
	if err != nil {
		return err
	}
	old, err := state.Find(ctx, name)
	if err != nil {
		return err
	}
	if state.Serves(old) {
		fmt.Fprintf(c.OutOrStdout(), "nothing was published: the newest publication, %s, already has the files of %s\n", state.Newest.Publication, old.Publication)
		return nil
	}

	cluster, err := old.Cluster(ctx, f.target)
	if err != nil {
		return err
	}
	if err := f.checkRunning(ctx, f.common, "cluster.yaml of publication "+old.String(), cluster, c.ErrOrStderr()); err != nil {
		return err
	}
	for _, refusal := range state.Record.Refusals(old.Short()) {
		fmt.Fprintf(c.ErrOrStderr(), "warning: publication %s was refused: %s\n", old.Publication, human.OneLine(refusal.Why))
	}
	if err := f.republish(c, state, old.Publication); err != nil {
		return err
	}
	if changed := state.Changes(old); len(changed) > 0 {
		fmt.Fprintf(c.OutOrStdout(), "it changes %s; your directory is unchanged, so correct it before you publish again\n", human.OneLine(firstFew(changed)))
	}
	return nil
}

func rolloutRetryCommand(flags *rolloutFlags) *cobra.Command {
	command := &cobra.Command{Use: "retry STORE", Short: "publish the newest publication's files again, so that nodes try them again"}
	flags.run = func(c *cobra.Command, _ []string) error {
		state, err := flags.read(c.Context())
		if err != nil {
			return err
		}
		if state.Newest.ID == "" || !state.Failed() {
			fmt.Fprintln(c.OutOrStdout(), "nothing was published: the newest publication is neither refused nor unusable")
			return nil
		}
		return flags.republish(c, state, state.Newest.Publication)
	}
	flags.addSigning(command.Flags())
	return command
}

// republish makes a new publication with the files of old.
func (f *rolloutFlags) republish(c *cobra.Command, state admin.State, old assets.Publication) error {
	options, err := f.options(state.Record, c.ErrOrStderr())
	if err != nil {
		return err
	}

	result, err := assets.Republish(c.Context(), options, old.ID)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "%s: publication %s repeats %s\n", f.at.Store, result.Publication, old)
	f.printNext(c.OutOrStdout(), state.Record)
	return nil
}
