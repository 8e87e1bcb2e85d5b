package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"rekindle/internal/human"
	"rekindle/operator/doctor"
	"rekindle/operator/etcd/access"
)

func doctorCommand(shared *globalFlags) *cobra.Command {
	var cluster clusterFlags
	var format output
	var room bool
	var instanceType string
	command := &cobra.Command{
		Use:   "doctor [STORE]",
		Short: "try what the configuration needs from AWS and the network, and say what to change",
		Long: `With a store, it checks the bucket, the instances and their groups with your credentials. On a node, it tries the node's
own permissions and connections. Exits with 1 if a check fails, and with 3 if one warns or cannot be made.
Only the checks of launches, quotas, types and keys pass without an answer, and then say "not checked".

The JSON is a list of findings, each with "check", "state", "message" and "remedy".`,
		Example: `  rekindle doctor s3://my-bucket/prod   # anywhere
  rekindle doctor                       # on a node, as root
  rekindle doctor --account             # before the first cluster`,
		RunE: func(c *cobra.Command, args []string) error {
			var found []doctor.Finding
			var err error
			switch {
			case room:
				found, err = examineRoom(c, args, shared, &cluster, instanceType)
			case c.Flags().Changed("instance-type"):
				err = usageError(c, errors.New("--instance-type needs --account"))
			default:
				found, err = examine(c, args, shared, &cluster)
			}
			if err != nil {
				return err
			}

			exitCode := 0
			if doctor.Has(found, doctor.Failed) {
				exitCode = exitFailed
			} else if doctor.Has(found, doctor.Warning) || doctor.Has(found, doctor.Unknown) {
				exitCode = exitNotYet
			}
			return format.print(c.OutOrStdout(), found, func() { printFindings(c.OutOrStdout(), found) }, exitCode)
		},
	}
	cluster.add(command)
	format.add(command)
	command.Flags().BoolVar(&room, "account", false, "check only the region's quotas, zones and default key for EBS, without a store")
	command.Flags().StringVar(&instanceType, "instance-type", doctor.ExampleInstanceType, "with --account: the type that the zones must offer")
	return command
}

func examine(c *cobra.Command, args []string, shared *globalFlags, cluster *clusterFlags) ([]doctor.Finding, error) {
	whole, err := cluster.choose(c, args, shared)
	options := shared.options(c.ErrOrStderr())
	switch {
	case err != nil:
		return nil, err
	case whole:
		return examineAccount(c.Context(), options, cluster.at)
	case !isNode(c, shared):
		return nil, incomplete("this machine is not a node: give a store, or set " + storeVariable)
	}
	return examineNode(c.Context(), options)
}

func examineRoom(c *cobra.Command, args []string, shared *globalFlags, cluster *clusterFlags, instanceType string) ([]doctor.Finding, error) {
	if len(args) > 0 || cluster.at.Store != "" {
		return nil, usageError(c, errors.New("--account takes no store: leave out one of them"))
	}
	clients, err := access.Connect(c.Context(), cluster.at.AWS(shared.options(c.ErrOrStderr())))
	if err != nil {
		return nil, err
	}
	return doctor.Room(c.Context(), clients, instanceType), nil
}

func examineAccount(ctx context.Context, options access.Options, at access.Remote) ([]doctor.Finding, error) {
	opened, clients, err := at.Open(ctx, at.AWS(options))
	if err != nil {
		return nil, err
	}
	if clients == nil {
		return nil, exit{exitUsage, fmt.Errorf("%s is not in S3: run `rekindle doctor` on a node instead", at.Store)}
	}
	return doctor.Account(ctx, clients, at.Store, opened), nil
}

// printFindings prints a line a finding, and then each remedy once.
func printFindings(w io.Writer, found []doctor.Finding) {
	rows := [][]string{{"CHECK", "STATE", "MESSAGE"}}
	var remedies []string
	for _, f := range found {
		rows = append(rows, []string{f.Check, string(f.State), human.OneLine(f.Message)})
		if remedy := f.Check + ": " + human.OneLine(f.Remedy); f.Remedy != "" && !slices.Contains(remedies, remedy) {
			remedies = append(remedies, remedy)
		}
	}

	printTable(w, rows)
	if len(remedies) > 0 {
		fmt.Fprintln(w, "\nWhat to do:")
	}
	for _, remedy := range remedies {
		fmt.Fprintln(w, "  "+remedy)
	}
}
