package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/operator/prune"
)

type pruneFlags struct {
	publishFlags
	keep   prune.Retention
	format output
}

func pruneCommand(shared *globalFlags) *cobra.Command {
	var flags pruneFlags
	command := &cobra.Command{
		Use:   "prune STORE",
		Short: "remove the published files that no node, backup or recent publication needs",
		Long: `It never removes etcd's data, keys, manifests or signatures. It is safe to interrupt, and to run beside publish and
undo. See docs/guides/prune.md.

It prints the kept publications, each with a reason, and the removed objects. The JSON has the list "keep", with "id",
"serial", "time" and "why", and the list "remove", with "key", "size" and "was".`,
		Example: `  rekindle prune s3://my-bucket/prod --dry-run
  rekindle prune s3://my-bucket/prod --keep 50 --keep-for 2160h`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if flags.keep.Count < 0 || flags.keep.Age < 0 {
				return usageError(c, errors.New("--keep and --keep-for cannot be negative"))
			}
			flags.at.Store = args[0]
			if err := flags.open(c.Context(), shared.options(c.ErrOrStderr())); err != nil {
				return err
			}
			return flags.prune(c)
		},
	}

	set := command.Flags()
	s3Flags(set, &flags.at, "")
	set.IntVar(&flags.keep.Count, "keep", 20, "also keep this many of the newest publications")
	set.DurationVar(&flags.keep.Age, "keep-for", 30*24*time.Hour, "also keep what was uploaded, or was the newest publication, within this time, in hours: 720h")
	set.BoolVar(&flags.dryRun, "dry-run", false, "print what would be removed, but write nothing")
	flags.format.add(command)
	return command
}

func (f *pruneFlags) prune(c *cobra.Command) error {
	from, ok := f.target.(prune.Store)
	if !ok {
		return usageError(c, fmt.Errorf("%s cannot be pruned: give s3:// or dir:///", f.at.Store))
	}
	run := prune.Run
	if f.dryRun {
		run = prune.Rehearse
	}

	plan, err := run(c.Context(), from, f.keep)
	if errors.Is(err, store.ErrDenied) {
		err = fmt.Errorf("%w; allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject as in docs/reference/permissions.md", err)
	}
	if err != nil && len(plan.Remove) == 0 {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	return errors.Join(err, f.format.print(c.OutOrStdout(), plan, func() { f.print(c.OutOrStdout(), plan) }, 0))
}

func (f *pruneFlags) print(w io.Writer, plan prune.Plan) {
	rows := [][]string{{"KEPT PUBLICATION", "PUBLISHED", "WHY"}}
	for _, k := range plan.Keep {
		rows = append(rows, []string{k.String(), human.Time(k.Time), k.Why})
	}
	printTable(w, rows)

	var size int64
	rows = [][]string{{"UNNEEDED OBJECT", "SIZE", "WAS"}}
	for _, r := range plan.Remove {
		size += r.Size
		rows = append(rows, []string{human.OneLine(r.Key), human.Bytes(r.Size), r.Was})
	}
	if len(plan.Remove) > 0 {
		fmt.Fprintln(w)
		printTable(w, rows)
	}

	did := "removed"
	if f.dryRun {
		did = "nothing was removed; without --dry-run it loses"
	}
	fmt.Fprintf(w, "\n%s: %s %s, %s\n", f.at.Store, did, human.Count(len(plan.Remove), "object", "objects"), human.Bytes(size))
}
