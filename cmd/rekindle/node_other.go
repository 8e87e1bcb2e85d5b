//go:build !linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"rekindle/operator/doctor"
	"rekindle/operator/etcd/access"
)

// nodeCommands returns the commands that work only on a node. Here they say so, and --help omits them.
func nodeCommands(*globalFlags) (all []*cobra.Command) {
	for _, name := range []string{"run", "up", "facts", "health", "bake"} {
		all = append(all, &cobra.Command{
			Use: name, Hidden: true, Args: cobra.ArbitraryArgs, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error {
				return exit{exitUsage, fmt.Errorf("%s works only on a node, with the Linux build", name)}
			},
		})
	}
	return all
}

func unitCommands() []*cobra.Command { return nil }

func (*planFlags) onThisNode(context.Context, *globalFlags, io.Writer, io.Writer) error {
	return exit{exitUsage, errors.New("this machine is not a node: give a directory, or --config")}
}

func examineNode(context.Context, access.Options) ([]doctor.Finding, error) {
	return nil, exit{exitUsage, errors.New("this machine is not a node: give a store")}
}
