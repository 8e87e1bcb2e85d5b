package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"golang.org/x/sync/errgroup"
	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/store"
	"rekindle/internal/pace"
	"rekindle/internal/sleep"
	"rekindle/operator/etcd/access"
	"rekindle/operator/status/overview"
)

// overviewTimeout bounds reading a cluster's records.
const overviewTimeout = 30 * time.Second

// clusterFlags let a command describe either this node or, given a store, the whole cluster.
type clusterFlags struct{ at access.Remote }

func (f *clusterFlags) add(command *cobra.Command) {
	command.Args = cobra.MaximumNArgs(1)
	command.Flags().StringVar(&f.at.Store, "store", "", "STORE, if it is not an argument (default outside a node: $"+storeVariable+")")
	s3Flags(command.Flags(), &f.at, "with a store: ")
}

// choose reports whether the command is about the cluster. On a node the variable does not count, so the command stays the node's.
func (f *clusterFlags) choose(c *cobra.Command, args []string, shared *globalFlags) (bool, error) {
	switch {
	case len(args) > 0 && f.at.Store != "":
		return false, usageError(c, errTwoStores)
	case len(args) > 0:
		f.at.Store = args[0]
	case !isNode(c, shared):
		f.at.Store = cmp.Or(f.at.Store, os.Getenv(storeVariable))
	}

	var err error
	if f.at.Store, err = orItsStore(c, f.at.Store); err != nil {
		return false, exit{exitUsage, err}
	}
	return f.at.Store != "", checkStore(f.at)
}

func isNode(c *cobra.Command, shared *globalFlags) bool {
	return c.Flag("root").Changed || isDirectory(shared.path(node.ConfigDir)) || isDirectory(shared.path(path.Dir(statusPath)))
}

// open opens the store. It asks EC2 and Auto Scaling only about a store in AWS, unless the environment names their endpoints.
func (f *clusterFlags) open(ctx context.Context, options access.Options) (overview.Source, error) {
	opened, err := access.AtStore(ctx, options, f.at)
	if err != nil {
		return overview.Source{}, err
	}
	source := overview.Source{Place: f.at.Store, Store: opened.Store, Flags: s3Arguments(f.at), ClockAhead: opened.ClockAhead}

	var ok bool
	if source.Publish, ok = opened.Store.(assets.Target); !ok {
		return source, errors.New("this kind of store holds no publications")
	}
	inAWS := strings.HasPrefix(f.at.Store, "s3://") && (f.at.Endpoint == "" || strings.Contains(f.at.Endpoint, ".amazonaws.com"))
	if inAWS || os.Getenv("AWS_ENDPOINT_URL_EC2") != "" {
		source.Cloud = overview.Cloud{Connect: opened.Clients, Groups: inAWS || os.Getenv("AWS_ENDPOINT_URL_AUTO_SCALING") != ""}
	}
	return source, nil
}

// read reads the cluster's records.
func (f *clusterFlags) read(ctx context.Context, options access.Options) (overview.Source, overview.Records, error) {
	ctx, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	source, err := f.open(ctx, options)
	var records overview.Records
	if err == nil {
		records, err = overview.Read(ctx, source, time.Now())
	}

	switch {
	case errors.Is(err, overview.ErrEmpty), errors.Is(err, access.ErrNoStore), errors.Is(err, store.ErrNoStore):
		err = exit{exitUsage, err}
	case err != nil:
		err = exit{exitNotYet, err} // 1 would say that the cluster is down
	}
	return source, records, err
}

// statusInterval is the pause between two looks of `status STORE --wait`.
const statusInterval = 5 * time.Second

// printStatus prints the cluster's overview. It waits so long for the cluster to be healthy.
func (f *clusterFlags) printStatus(c *cobra.Command, shared *globalFlags, format output, wait time.Duration) error {
	if c.Flag("peers").Changed {
		return usageError(c, errors.New("--peers is for this node, and cannot be used with a store or "+storeVariable))
	}

	said := ""
	for end := time.Now().Add(wait); ; {
		_, records, err := f.read(c.Context(), shared.options(c.ErrOrStderr()))
		if err != nil {
			return err
		}
		out, o := c.OutOrStdout(), records.Summarise(time.Now())
		if o.State == overview.Healthy || time.Now().After(end) {
			return format.print(out, o, func() { o.Print(out) }, cmp.Or(o.State.ExitCode(), exitCodeUnless(wait == 0 || o.State == overview.Healthy, exitNotYet)))
		}

		if now := append(o.Problems, "the cluster is asleep")[0]; now != said {
			said = now
			fmt.Fprintln(c.ErrOrStderr(), "waiting:", said)
		}
		if err := sleep.For(c.Context(), pace.Scaled(statusInterval)); err != nil {
			return err
		}
	}
}

// printSeveral prints one line for each store.
func (f *clusterFlags) printSeveral(c *cobra.Command, places []string, shared *globalFlags, format output) error {
	for _, name := range []string{"wait", "peers", "store"} {
		if c.Flag(name).Changed {
			return usageError(c, errors.New("--"+name+" cannot be used with several stores"))
		}
	}

	given, clusters := f.at, make([]clusterFlags, len(places))
	for i := range places {
		f.at = given // a directory sets its bucket's region
		if _, err := f.choose(c, places[i:i+1], shared); err != nil {
			return err
		}
		clusters[i] = *f
	}

	all := make([]overview.Overview, len(places))
	var reading errgroup.Group
	reading.SetLimit(clustersAtOnce)
	for i := range clusters {
		reading.Go(func() error {
			_, records, err := clusters[i].read(c.Context(), shared.options(c.ErrOrStderr()))
			if all[i] = records.Summarise(time.Now()); err != nil {
				all[i] = overview.Unread(clusters[i].at.Store, err)
			}
			return c.Context().Err()
		})
	}
	if err := reading.Wait(); err != nil {
		return err
	}
	return format.print(c.OutOrStdout(), all, func() { overview.PrintLines(c.OutOrStdout(), all) }, overview.ExitCode(all))
}

// clustersAtOnce limits how many stores are read side by side. With more, Auto Scaling throttles their account.
const clustersAtOnce = 8
