package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
)

// etcdFlags are the flags shared by all `rekindle etcd` subcommands.
type etcdFlags struct {
	shared *globalFlags
	name   string // of the etcd cluster
	at     access.Remote
	// command is the subcommand, for those that need more than an etcdContext.
	command *cobra.Command
	run     func(ctx context.Context, d *etcdContext, args []string) error // the subcommand's implementation
}

func etcdCommand(shared *globalFlags) *cobra.Command {
	command := &cobra.Command{
		Use:   "etcd",
		Short: "inspect etcd's members and backups, take and restore backups, and recover a cluster",
		Long: `Failed masters are replaced and lost clusters are restored automatically. Use these commands to inspect etcd, and for
decisions that only an operator can make. See docs/explanations/etcd.md.

On a node they use the node's configuration. Elsewhere, pass --store; credentials come from the AWS SDK.`,
	}
	for _, build := range []func(*etcdFlags) *cobra.Command{
		etcdListCommand, etcdMembersCommand, etcdSnapshotCommand, etcdVerifyCommand, etcdRestoreCommand, etcdRecoverCommand,
		etcdRollbackCommand, etcdAdoptCommand, etcdImportCommand,
	} {
		flags := &etcdFlags{shared: shared}
		subcommand := build(flags)
		flags.command = subcommand
		subcommand.RunE = func(c *cobra.Command, args []string) error {
			d, err := flags.open(c)
			if err != nil {
				return err
			}
			return flags.run(c.Context(), d, args)
		}
		set := subcommand.Flags()
		set.StringVar(&flags.name, "etcd", "main", "which etcd cluster: main or events")
		if subcommand.Name() != "snapshot" { // snapshot always uses this node's member
			storeFlags(set, &flags.at)
		}
		command.AddCommand(subcommand)
	}
	command.AddCommand(etcdCloneCommand(shared), etcdFailoverCommand(shared)) // these name their stores
	return command
}

// etcdContext is the cluster that a subcommand works on.
type etcdContext struct{ access.Etcd }

// open connects to the store and reads the cluster's state. On a node it also sets up access to the local member.
func (f *etcdFlags) open(c *cobra.Command) (*etcdContext, error) {
	if !slices.Contains([]string{"main", "events"}, f.name) {
		return nil, exit{exitUsage, fmt.Errorf("--etcd %q: use main or events", f.name)}
	}
	ctx, options := c.Context(), f.shared.options(c.ErrOrStderr())
	opened, err := openAccess(ctx, options, f.at, f.name)
	if err != nil {
		return nil, err
	}
	d := &etcdContext{access.Etcd{Access: opened, Out: c.OutOrStdout(), Err: c.ErrOrStderr()}}
	d.Operator = &admin.Operator{Store: opened.Store, Cluster: f.name, Logger: options.Logger}
	return d, d.Refresh(ctx)
}
