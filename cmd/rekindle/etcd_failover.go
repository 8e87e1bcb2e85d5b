package main

import (
	"errors"

	"github.com/spf13/cobra"

	"rekindle/agent/store"
	"rekindle/operator/etcd/failover"
)

func etcdFailoverCommand(shared *globalFlags) *cobra.Command {
	var f failover.Command
	var yes bool
	command := &cobra.Command{
		Use:   "failover STORE",
		Short: "make a replica of the store, in another region or account, the one that the cluster runs on",
		Long: `Masters refuse to run on a copy of the store. This command makes STORE the true one: the first master launched on it
restores the newest backup. It first shows how old that data is and what must be stopped, and asks for confirmation.

It also fences the old store, which stops etcd on the old masters. If the old store does not answer, run the command
again when it does; the new masters warn until then. See docs/guides/failover.md.

When run again, it exits with 3 while the old store cannot be fenced.`,
		Example: `  rekindle etcd failover s3://my-replica/prod --region cn-northwest-1
  rekindle etcd failover s3://my-new-bucket/prod --moved   # the masters keep their data`,
		Args: cobra.ExactArgs(1),
		RunE: func(command *cobra.Command, args []string) error {
			f.At.Store, f.Store, f.OldStore = args[0], store.Name(args[0]), store.Name(f.OldStore)
			f.Options, f.Out = shared.options(command.ErrOrStderr()), command.OutOrStdout()
			if f.OldStore == f.Store {
				return exit{exitUsage, errors.New("--old-store names STORE itself: give the store that the cluster ran on")}
			}
			f.Confirm = func(word string) error { return confirm(yes, word, f.Out) }
			return f.Run(command.Context())
		},
	}

	set := command.Flags()
	s3Flags(set, &f.At, "")
	set.StringVar(&f.OldStore, "old-store", "", "the store that the cluster ran on (default: from the lineage)")
	set.StringVar(&f.OldRegion, "old-region", "", "the region of its bucket (default: from the lineage)")
	set.BoolVar(&f.Moved, "moved", false, "only the store changes: the masters keep their data")
	set.BoolVar(&f.Force, "force", false,
		"go on despite the printed objections, such as a damaged backup or missing keys; after a failover, declare the old store gone for good")
	set.BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return command
}
