package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
	"rekindle/operator/etcd/access"
	"rekindle/operator/rollout/admin"
)

// rolloutReadTimeout limits a query for what the cluster currently runs. More suits a slow link; less reports an outage sooner.
const rolloutReadTimeout = 15 * time.Second

// rolloutFlags are the flags shared by all `rekindle rollout` subcommands.
type rolloutFlags struct {
	publishFlags
	common access.Options
	// run is the subcommand's implementation. args are those after STORE.
	run func(c *cobra.Command, args []string) error
}

func rolloutCommand(shared *globalFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "rollout",
		Short: "follow, pause, undo and retry the roll-out of publications",
		Long: `These commands need only the store: s3://BUCKET/PREFIX or dir:///PATH. See docs/guides/publish.md.

If the store has neither a manifest nor a roll-out record, they write nothing and exit with 2. In their JSON, a
publication has "id", "time" and, if it is known, "serial". Later releases only add fields.`,
	}
	for _, build := range []func(*rolloutFlags) *cobra.Command{
		rolloutStatusCommand, rolloutHistoryCommand, rolloutUndoCommand, rolloutRetryCommand, rolloutPauseCommand, rolloutResumeCommand,
		rolloutExportCommand,
	} {
		flags := new(rolloutFlags)
		subcommand := build(flags)
		if subcommand.Args == nil {
			subcommand.Args = cobra.ExactArgs(1)
		}
		subcommand.RunE = func(c *cobra.Command, args []string) error {
			flags.at.Store, flags.common = args[0], shared.options(c.ErrOrStderr())
			if err := flags.open(c.Context(), flags.common); err != nil {
				return err
			}

			err := flags.run(c, args[1:])
			if errors.Is(err, admin.ErrEmpty) || errors.Is(err, admin.ErrUnknown) {
				return exit{exitUsage, err}
			}
			return err
		}
		s3Flags(subcommand.Flags(), &flags.at, "")
		command.AddCommand(subcommand)
	}
	return command
}

func (f *rolloutFlags) read(ctx context.Context) (admin.State, error) {
	ctx, cancel := context.WithTimeout(ctx, rolloutReadTimeout)
	defer cancel()

	state, err := admin.Read(ctx, f.target)
	if errors.Is(err, store.ErrDenied) {
		err = fmt.Errorf("%w; allow s3:GetObject and s3:ListBucket on the store", err)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the store gave no answer within %s: check its name, its region and the network: %w", rolloutReadTimeout, err)
	}
	return state, err
}

func rolloutPauseCommand(flags *rolloutFlags) *cobra.Command {
	flags.run = func(c *cobra.Command, _ []string) error { return flags.setPaused(c, true) }
	return &cobra.Command{
		Use:     "pause STORE",
		Short:   "give no more nodes a turn to take a publication",
		Long:    `Nodes that have their turn finish it. The pause also holds back an undo.`,
		Example: `  rekindle rollout pause s3://my-bucket/prod`,
	}
}

func rolloutResumeCommand(flags *rolloutFlags) *cobra.Command {
	flags.run = func(c *cobra.Command, _ []string) error { return flags.setPaused(c, false) }
	return &cobra.Command{
		Use:     "resume STORE",
		Short:   "end a pause",
		Example: `  rekindle rollout resume s3://my-bucket/prod`,
	}
}

func (f *rolloutFlags) setPaused(c *cobra.Command, paused bool) error {
	ctx, out := c.Context(), c.OutOrStdout()
	if _, err := f.read(ctx); err != nil { // a pause must not create a record in the wrong store
		return err
	}

	records, _, err := f.at.Open(ctx, f.at.AWS(f.common)) // f.target would make a directory's record world-readable
	if err != nil {
		return err
	}
	changed, err := record.SetPaused(ctx, records, paused)
	if errors.Is(err, store.ErrDenied) {
		return fmt.Errorf("%w; allow s3:PutObject on %s", err, storekey.Rollout)
	}
	if err != nil {
		return err
	}

	switch {
	case paused && changed:
		fmt.Fprintln(out, "roll-outs are paused: nodes that have their turn finish it, and no other node gets one")
	case paused:
		fmt.Fprintln(out, "roll-outs are already paused")
	case changed:
		fmt.Fprintln(out, "roll-outs are resumed: nodes take the newest publication in their turn")
	default:
		fmt.Fprintln(out, "roll-outs are not paused")
	}
	if paused {
		fmt.Fprintf(out, "to go on, run `%s`\n", human.Command("rollout", "resume", f.at.Store))
	}
	return nil
}
