package main

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rekindle/agent/aws"
	"rekindle/operator/etcd/access"
)

// s3Flags registers the flags for accessing S3 from outside a node.
func s3Flags(set *pflag.FlagSet, at *access.Remote, when string) {
	set.StringVar(&at.Region, "region", "", when+"the bucket's region (default: the AWS profile's)")
	set.StringVar(&at.Endpoint, "endpoint", "", when+"URL of an S3-compatible store")
	set.BoolVar(&at.PathStyle, "path-style", false, when+"use path-style bucket addresses")
}

// s3Arguments returns the flags of s3Flags that were given, for a command that is printed.
func s3Arguments(at access.Remote) (words []string) {
	if at.Region != "" {
		words = append(words, "--region", at.Region)
	}
	if at.Endpoint != "" {
		words = append(words, "--endpoint", at.Endpoint)
	}
	if at.PathStyle {
		words = append(words, "--path-style")
	}
	return words
}

// storeFlags registers the flags for commands that use this node's store by default, but accept another.
func storeFlags(set *pflag.FlagSet, at *access.Remote) {
	set.StringVar(&at.Store, "store", "", "s3://BUCKET/PREFIX or dir:///PATH (default: $"+storeVariable+", or this node's store)")
	s3Flags(set, at, "with --store: ")
}

// checkStore rejects S3 flags that are given without --store.
func checkStore(at access.Remote) error {
	if at.Store == "" && at != (access.Remote{}) {
		return exit{exitUsage, errors.New("--region, --endpoint and --path-style require --store")}
	}
	return nil
}

// s3For returns an S3 client factory, or nil if none of the places is in S3, since a region and credentials may then be unavailable.
func s3For(ctx context.Context, options aws.Options, places ...string) (func(bucket string) *s3.Client, error) {
	if !slices.ContainsFunc(places, func(place string) bool { return strings.HasPrefix(place, "s3://") }) {
		return nil, nil
	}
	clients, err := access.Connect(ctx, options)
	return func(string) *s3.Client { return clients.S3("") }, err
}

// openAccess opens the store that the flags name, or else this node's, with its member of an etcd cluster.
func openAccess(ctx context.Context, options access.Options, at access.Remote, etcd string) (*access.Access, error) {
	if err := checkStore(at); err != nil {
		return nil, err
	}
	if at.Store != "" {
		return access.AtStore(ctx, options, at)
	}
	return access.Node(ctx, options, etcd)
}

// quickCommands end when S3 keeps failing. The others wait for a cluster, repair one, or report on a store that fails.
var quickCommands = []string{"audit", "diff", "etcd list", "history", "kubeconfig", "pki check", "pki show", "prune", "publish", "rollout"}

// givesUpOnStore reports whether c is one of the quickCommands or below one, and was not told to wait.
func givesUpOnStore(c *cobra.Command) bool {
	_, name, _ := strings.Cut(c.CommandPath()+" ", " ")
	return !c.Flags().Changed("wait") &&
		slices.ContainsFunc(quickCommands, func(quick string) bool { return strings.HasPrefix(name, quick+" ") })
}
