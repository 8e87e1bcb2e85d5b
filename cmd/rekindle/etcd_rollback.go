package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd/history"
	"rekindle/operator/etcd/rollback"
	"rekindle/operator/history/past"
)

// etcdRollbackFlags are the flags of a rollback.
type etcdRollbackFlags struct {
	yes, force, ignoreSilent, dryRun bool
	at                               momentFlag
	scratch                          string
}

func etcdRollbackCommand(flags *etcdFlags) *cobra.Command {
	var cancel bool
	var opts etcdRollbackFlags
	command := &cobra.Command{
		Use:   "rollback BACKUP | --at TIME",
		Short: "roll a running cluster back to a backup, a time or a revision",
		Long: `Takes a full backup, asks for confirmation, and records the rollback in the lineage. All members stop and move their data
aside. One starts the next generation from BACKUP, and the others join it. The API is unavailable for about half a minute.

All writes since BACKUP are undone, cluster-wide. Changes that controllers made outside etcd are not: deleted volumes and
load balancers stay deleted. To undo the rollback, give GENERATION/end as BACKUP, as this command prints it.

With --at, it makes BACKUP from the history. To get back only what was deleted, use rekindle undelete.

Run it on a node with a member, without --store. Only --dry-run and --cancel also work elsewhere, with --store.`,
		Example: `  rekindle etcd list
  rekindle etcd rollback 2/20261101T101112Z-48213
  rekindle etcd rollback --at '10m ago'
  rekindle etcd rollback --cancel`,
		Args: cobra.MaximumNArgs(1),
		PreRunE: func(_ *cobra.Command, args []string) error {
			hasBackup := slices.ContainsFunc(args, func(arg string) bool { return !isStore(arg) })
			if opts.at.given() && hasBackup {
				return errAtAndBackup
			}
			if cancel && opts.dryRun {
				return exit{exitUsage, errors.New("--cancel has no --dry-run")}
			}
			if cancel == (hasBackup || opts.at.given()) {
				return incomplete("give one BACKUP from `rekindle etcd list`, or --at, or --cancel")
			}
			return nil
		},
	}
	flags.run = func(ctx context.Context, d *etcdContext, args []string) error {
		r := &rollback.Command{Etcd: &d.Etcd, Force: opts.force, IgnoreSilent: opts.ignoreSilent, PeersPath: peersPath,
			Confirm: func(word string) error { return confirm(opts.yes, word, d.Out) }}
		if len(args) > 0 && strings.HasSuffix(args[0], "/end") {
			if err := opts.at.Set(args[0]); err != nil {
				return exit{exitUsage, err}
			}
		}

		switch {
		case d.Record == nil:
			return fmt.Errorf("%s: there is no cluster to roll back", d.Title())
		case opts.dryRun:
			return opts.preview(ctx, d, args)
		case cancel:
			return r.Cancel(ctx)
		case opts.at.given():
			return d.withPast(ctx, opts.scratch, func(p *past.Past) error {
				return r.ToPoint(ctx, p, opts.at.Moment, func() (history.Point, error) { return d.explainPoint(ctx, p, opts.at.Moment) })
			})
		case strings.Contains(args[0], ":"):
			return fmt.Errorf("%s is no backup: give a time with --at", args[0])
		}
		return r.ToBackup(ctx, args[0])
	}
	set := command.Flags()
	set.Var(&opts.at, "at", atUsage)
	set.StringVar(&opts.scratch, "scratch", "", "with --at: "+scratchUsage)
	set.BoolVar(&cancel, "cancel", false, "cancel a rollback while its members are still stopping; they keep their data")
	set.BoolVar(&opts.force, "force", false, "roll back although the Secrets of BACKUP cannot be decrypted")
	set.BoolVar(&opts.ignoreSilent, "ignore-silent", false, "roll back although a member does not answer; the API is away until it does")
	set.BoolVar(&opts.dryRun, "dry-run", false, "only count what it would undo")
	set.BoolVar(&opts.yes, "yes", false, "do not ask for confirmation")
	return command
}

// preview counts what a rollback would undo, from the store alone.
func (f etcdRollbackFlags) preview(ctx context.Context, d *etcdContext, args []string) error {
	if !f.at.given() {
		to, err := d.Choose(args[0])
		if err != nil {
			return err
		}
		f.at.Revision = to.Revision
	}
	return d.withPast(ctx, f.scratch, func(p *past.Past) error {
		_, err := d.explainPoint(ctx, p, f.at.Moment)
		return err
	})
}
