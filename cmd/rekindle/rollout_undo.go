package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/assets"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/preview"
	"rekindle/operator/rollout/admin"
)

func rolloutUndoCommand(flags *rolloutFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "undo STORE [PUBLICATION]",
		Short: "publish the files of an earlier publication again",
		Long: `PUBLICATION is a serial or at least the first 6 digits of an ID. The default is the last publication before the newest
that was stable and is not refused. Like publish, it prints what changes, and stops if that does not fit the cluster.
With --sign, one of the keys must have signed the earlier publication.

It can take the masters back by one minor version of Kubernetes, and all writes stay. If other nodes have the later version
too, it takes only those nodes back, and prints the command for the masters. See docs/guides/upgrade-kubernetes.md.

It does not change your directory, so correct that before you publish it again.

Exits with 2 if it stops, or finds no such publication. If the newest publication has the same files, it publishes
nothing and exits with 0.`,
		Example: `  rekindle rollout undo s3://my-bucket/prod
  rekindle rollout undo s3://my-bucket/prod 7 --sign minisign.key`,
		Args: cobra.RangeArgs(1, 2),
	}
	flags.run = func(c *cobra.Command, args []string) error { return flags.undo(c, strings.Join(args, "")) }
	command.ValidArgsFunction = flags.completePublications
	flags.addSigning(command.Flags())
	flags.addForce(command.Flags())
	command.Flags().BoolVar(&flags.dryRun, "dry-run", false, "print what would change, but write nothing")
	return command
}

func (f *rolloutFlags) undo(c *cobra.Command, name string) error {
	ctx, stdout, stderr := c.Context(), c.OutOrStdout(), c.ErrOrStderr()
	state, err := f.read(ctx)
	if err != nil {
		return err
	}
	old, err := state.PlanUndo(ctx, name)
	if err != nil {
		return err
	}
	if state.Serves(old.Result()) && old.NodesFirst {
		return refusal("the masters cannot go back until all of them run publication %s: see `%s`, and then repeat this command",
			state.Newest.Publication, human.Command("rollout", "status", "--wait", f.at.Store))
	}
	if state.Serves(old.Result()) {
		fmt.Fprintf(stdout, "nothing was published: the newest publication, %s, already has the files of %s\n", state.Newest.Publication, old.Publication)
		return nil
	}

	f.keepsVersions, f.downgrade = old.Halfway || old.RolledBack, true
	if err := f.checkRunning(ctx, f.common, "cluster.yaml of publication "+old.String(), old.Config, stderr); err != nil {
		return err
	}
	warnOfUndo(stderr, state, old)

	changes := stderr
	if f.dryRun {
		changes = stdout
	}
	if err := f.reviewUndo(ctx, state, old, changes); err != nil {
		return err
	}
	if f.dryRun {
		return f.rehearseUndo(c, old)
	}

	if err := f.republish(c, state, old); err != nil {
		return err
	}
	if old.NodesFirst {
		fmt.Fprintf(stdout, "the masters keep Kubernetes %s; once the roll-out is done, take them back too with `%s`\n",
			state.Record.Running.KubernetesVersion(), human.Command("rollout", "undo", f.at.Store, strconv.Itoa(old.Target.Serial)))
	}
	fmt.Fprintln(stdout, "your directory is unchanged, so correct it before you publish again")
	return nil
}

// rehearseUndo fails as the undo would if the store has lost one of the files.
func (f *rolloutFlags) rehearseUndo(c *cobra.Command, old admin.Undo) error {
	options := assets.PublishOptions{Target: f.target, Warn: func(text string) { fmt.Fprintln(c.ErrOrStderr(), "warning: "+text) }}
	if err := assets.CheckStored(c.Context(), options, &assets.Manifest{Objects: old.Objects}); err != nil {
		return fmt.Errorf("publication %s cannot be repeated: %w", old.Publication, err)
	}

	fmt.Fprintf(c.OutOrStdout(), "%s: nothing was published; without --dry-run a new publication repeats %s\n", f.at.Store, old.Publication)
	return nil
}

// warnOfUndo prints what speaks against the earlier publication, and what does not go back.
func warnOfUndo(w io.Writer, state admin.State, old admin.Undo) {
	for _, refusal := range state.Record.Refusals(old.Short()) {
		fmt.Fprintf(w, "warning: publication %s was refused: %s\n", old.Publication, human.OneLine(refusal.Why))
	}
	if !state.WasStable(old.Publication) {
		fmt.Fprintf(w, "warning: no record says that publication %s was ever stable; see `rekindle rollout history`\n", old.Publication)
	}
	for _, version := range old.Later {
		fmt.Fprintf(w, "warning: masters and etcd nodes keep version %s once all of them have run it, so its assets stay; "+
			"they report ChangeRefused until you publish that version again\n", version)
	}
}

// reviewUndo gives an undo the preview and the objections of a directory.
func (f *rolloutFlags) reviewUndo(ctx context.Context, state admin.State, old admin.Undo, out io.Writer) (err error) {
	cache, err := os.MkdirTemp("", "rekindle-undo-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(cache)) }()

	next, err := openPublished(ctx, f.target, old.ID, cache)
	if err != nil {
		return fmt.Errorf("nothing was published: publication %s: %w; choose another, or run `rekindle publish`", old.Publication, err)
	}

	next.Name = "publication " + old.String()
	next = next.With(&assets.Manifest{Objects: old.Objects})
	if len(old.Edits) > 0 {
		next = next.WithClusterFile(old.Config)
		if err := preview.CheckSettings(next); err != nil && !f.force {
			return refusal("%s does not work with %s: go back from your directory, as docs/guides/upgrade-kubernetes.md says: %w",
				next.Name, human.List(old.Edits...), err)
		}
	}
	return f.review(ctx, next, state.Record, out)
}

func rolloutRetryCommand(flags *rolloutFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "retry STORE",
		Short: "publish the newest publication's files again, so that nodes try them again",
		Long: `If the roll-out is done and nothing is refused, it publishes nothing and exits with 0. It needs no running master. With
--sign, one of the keys must have signed the publication.`,
		Example: `  rekindle rollout retry s3://my-bucket/prod`,
	}
	flags.run = func(c *cobra.Command, _ []string) error {
		state, err := flags.read(c.Context())
		if err != nil {
			return err
		}

		switch {
		case state.Newest.ID == "":
			fmt.Fprintln(c.OutOrStdout(), "nothing was published: the store has lost its manifest; run `rekindle publish`")
		case !state.Failed() && state.Summarise(time.Now()).Result == admin.Done:
			fmt.Fprintln(c.OutOrStdout(), "nothing was published: all nodes run the newest publication")
		default:
			return flags.republish(c, state, admin.Undo{Entry: state.Newest})
		}
		return nil
	}
	flags.addSigning(command.Flags())
	return command
}

// republish makes a new publication with the files of old and of its loans.
func (f *rolloutFlags) republish(c *cobra.Command, state admin.State, old admin.Undo) error {
	options, err := f.options(state.Record, c.ErrOrStderr())
	if err != nil {
		return err
	}

	if len(old.Edits) > 0 {
		if options.Dir, err = os.MkdirTemp("", "rekindle-undo-"); err != nil {
			return err
		}
		defer os.RemoveAll(options.Dir)
		if err := os.WriteFile(filepath.Join(options.Dir, directory.ClusterFile), old.Config, 0o600); err != nil {
			return err
		}
	}

	result, err := assets.Republish(c.Context(), options, old.ID, old.Loans...)
	if errors.Is(err, assets.ErrUnsigned) && state.Newest.Bundled {
		return fmt.Errorf("%w: take the last bundle back with `rekindle publish FILE STORE --undo`, bring a new one, or give --sign", assets.ErrUnsigned)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "%s: publication %s repeats %s%s\n", f.at.Store, result.Publication, old.Publication,
		human.When(len(old.Edits) > 0, ", but with "+human.List(old.Edits...)))
	f.printNext(c.OutOrStdout(), state.Record)
	return nil
}
