package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"rekindle/internal/human"
	"rekindle/operator/etcd/access"
	"rekindle/operator/status/support"
)

// nodeConfigTimeout bounds loading a node's configuration. On a broken node the archive goes without it.
const nodeConfigTimeout = 15 * time.Second

func supportCommand(shared *globalFlags) *cobra.Command {
	var cluster clusterFlags
	var to string
	command := &cobra.Command{
		Use:   "support [STORE]",
		Short: "write an archive for a bug report, about this node or the whole cluster",
		Long:  "The archive has states, logs and settings, and no keys, backups or add-ons. docs/guides/troubleshoot.md lists its files.",
		Example: `  rekindle support s3://my-bucket/prod   # anywhere
  rekindle support                       # on a node, as root`,
		RunE: func(c *cobra.Command, args []string) error {
			archive, err := collectSupport(c, args, shared, &cluster)
			if err != nil {
				return err
			}

			now := time.Now().UTC()
			dir := "rekindle-support-" + now.Format("20060102-150405")
			to = cmp.Or(to, dir+".tar.gz")
			file, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return exit{exitUsage, fmt.Errorf("%w; name another file with --to", err)}
			}
			if err := errors.Join(archive.Write(file, dir, now), file.Close()); err != nil {
				return errors.Join(err, os.Remove(to))
			}

			collected, missing := archive.Count()
			fmt.Fprintf(c.OutOrStdout(), "wrote %s: %s%s\nit has addresses, names and logs: read it before you send it\n", to,
				human.Count(collected, "file", "files"), human.When(missing > 0, fmt.Sprintf("; missing.txt lists %d that could not be collected", missing)))
			return nil
		},
	}
	cluster.add(command)
	command.Flags().StringVar(&to, "to", "", "the `file` to create; it must not exist (default: rekindle-support-TIME.tar.gz)")
	return command
}

func collectSupport(c *cobra.Command, args []string, shared *globalFlags, cluster *clusterFlags) (*support.Archive, error) {
	whole, err := cluster.choose(c, args, shared)
	if err != nil {
		return nil, err
	}
	ctx, options, archive := c.Context(), shared.options(c.ErrOrStderr()), support.New(versionLine())

	switch {
	case whole:
		source, records, err := cluster.read(ctx, options)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
		defer cancel()
		archive.AddStore(ctx, source, records, time.Now())
	case isNode(c, shared):
		archive.AddNode(ctx, shared.root)
		ctx, cancel := context.WithTimeout(ctx, nodeConfigTimeout)
		defer cancel()
		cfg, err := access.NodeConfig(ctx, options)
		archive.AddNodeConfig(cfg, err)
		if err != nil {
			fmt.Fprintln(c.ErrOrStderr(), "warning: the configuration cannot be loaded, so a log that quotes one of its secrets is masked only by form")
		}
	default:
		return nil, incomplete("this machine is not a node: give the cluster's store")
	}
	return archive, nil
}
