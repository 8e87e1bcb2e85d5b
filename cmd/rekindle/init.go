package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/internal/human"
	"rekindle/operator/directory/starter"
)

func initCommand() *cobra.Command {
	var options starter.Options
	command := &cobra.Command{
		Use:     "init DIR",
		Short:   "write the directory of a new cluster",
		Long:    `It overwrites nothing, and exits with 2 if DIR has a cluster.yaml.`,
		Example: `  rekindle init prod --store s3://my-bucket/prod`,
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			dir := args[0]
			whole, err := filepath.Abs(dir)
			if err != nil {
				return err
			}
			options.Cluster = cmp.Or(options.Cluster, strings.ToLower(filepath.Base(whole)))

			written, err := starter.Write(dir, options)
			if err != nil {
				return exit{exitUsage, err}
			}
			fmt.Fprintf(c.OutOrStdout(), "%s: wrote %s for the cluster %s\nnext: edit cluster.yaml, then run `%s`\n",
				dir, strings.Join(written, ", "), options.Cluster, human.Command("mirror", dir))
			return nil
		},
	}
	set := command.Flags()
	set.StringVar(&options.Cluster, "cluster", "", "the cluster's name (default: the directory's)")
	set.StringVar(&options.Kubernetes, "kubernetes", config.ExampleVersion, "the Kubernetes version")
	set.StringVar(&options.Store, "store", "", "s3://BUCKET/PREFIX or dir:///PATH")
	return command
}

func schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "schema",
		Short:   "print the JSON Schema of cluster.yaml and user-data, for editors",
		Example: "  rekindle schema > prod/" + starter.SchemaFile,
		RunE:    func(c *cobra.Command, _ []string) error { return printJSON(c.OutOrStdout(), config.JSONSchema()) },
	}
}
