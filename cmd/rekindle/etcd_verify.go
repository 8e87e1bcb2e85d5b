package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd/datadir"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
)

type etcdVerifyFlags struct {
	restore bool
	scratch string
	format  output
}

func etcdVerifyCommand(flags *etcdFlags) *cobra.Command {
	var opts etcdVerifyFlags
	command := &cobra.Command{
		Use:   "verify BACKUP|newest",
		Short: "verify a backup: its manifest, every chunk and every delta",
		Long: `Reads the whole backup and checks every digest. With --restore it also restores the backup into a scratch directory, runs the
checks that precede an etcd start, and removes the directory. Exits with 1 and lists any damage. It changes nothing in the store.`,
		Example: `  rekindle etcd verify newest --restore
  rekindle etcd verify 3/20261101T101112Z-48213 --store s3://my-bucket/prod`,
		Args: cobra.ExactArgs(1),
	}
	flags.run = func(ctx context.Context, d *etcdContext, args []string) error { return d.verify(ctx, args[0], opts) }
	set := command.Flags()
	set.BoolVar(&opts.restore, "restore", false, "also restore it into a scratch directory")
	set.StringVar(&opts.scratch, "scratch", "", "scratch directory, with room for the database (default: the node's spool directory, or the system's temporary one)")
	opts.format.add(command)
	return command
}

func (d *etcdContext) verify(ctx context.Context, id string, opts etcdVerifyFlags) error {
	entry, err := d.Choose(id)
	if err != nil {
		return err
	}
	start := time.Now()
	bar := newProgressBar(d.Err)
	checked, err := d.Operator.Verify(ctx, entry, bar.reporter("read"))
	if err == nil && opts.restore && len(checked.Damaged) == 0 {
		var dir string
		if dir, err = d.Scratch(opts.scratch); err == nil {
			err = d.Operator.Rehearse(ctx, entry, dir, datadir.Options{}, &checked, bar.reporter("restore"))
		}
	}
	bar.end()
	if err != nil {
		return fmt.Errorf("backup %s could not be verified, but may still be intact: %w", entry.ID, err)
	}
	return opts.format.print(d.Out, checked, func() { d.printChecked(checked, time.Since(start)) }, exitCodeUnless(len(checked.Damaged) == 0, exitFailed))
}

func (d *etcdContext) printChecked(c admin.Checked, took time.Duration) {
	for _, warning := range c.Warnings {
		d.Printf("warning: %s", warning)
	}
	if len(c.Damaged) > 0 {
		d.Printf("backup %s of etcd %s is DAMAGED:", c.Backup, d.Operator.Cluster)
		for _, line := range c.Damaged {
			d.Printf("  %s", line)
		}
		d.Printf("a restore skips a damaged snapshot and stops before a damaged delta; take a new one: rekindle etcd snapshot")
		return
	}
	d.Printf("backup %s of etcd %s is sound: %s of database in %s, %s; revision %d, with its deltas %d; in %s", c.Backup, d.Operator.Cluster,
		human.Bytes(c.Bytes), admin.Count(c.Chunks, "chunk"), admin.Count(c.Deltas, "delta"), c.Revision, c.Reaches, human.Duration(took))
	if c.Restored > 0 {
		d.Printf("restored, inspected and removed again: sound, at revision %d", c.Restored)
	}
}
