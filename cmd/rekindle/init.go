package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"rekindle/agent/config"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/starter"
)

type initFlags struct {
	starter.Options
	with []string
}

func initCommand() *cobra.Command {
	var flags initFlags
	command := &cobra.Command{
		Use:   "init DIR",
		Short: "write the directory of a new cluster, or put tested add-ons into one",
		Long: `It overwrites nothing. If DIR has a cluster.yaml, it only adds what --with names, and exits with 2 without that flag.

--with writes each add-on's version and values below addons/, and its IAM role into access.pods. See docs/guides/ready.md.`,
		Example: `  rekindle init prod --store s3://my-bucket/prod
  rekindle init prod --with ebs,load-balancers,karpenter,network-policy`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := flags.run(c, args[0]); err != nil {
				return exit{exitUsage, err}
			}
			return nil
		},
	}
	set := command.Flags()
	set.StringVar(&flags.Cluster, "cluster", "", "the cluster's name (default: the directory's)")
	set.StringVar(&flags.Kubernetes, "kubernetes", config.ExampleVersion, "the Kubernetes version")
	set.StringVar(&flags.Store, "store", "", "s3://BUCKET/PREFIX or dir:///PATH")
	set.StringSliceVar(&flags.with, "with", nil, "add-ons: "+strings.Join(starter.Names(), ", "))
	_ = command.RegisterFlagCompletionFunc("with", cobra.FixedCompletions(starter.Names(), cobra.ShellCompDirectiveNoFileComp)) // the flag exists
	return command
}

func (f *initFlags) run(c *cobra.Command, dir string) error {
	addons, err := starter.Find(f.with)
	if err != nil {
		return fmt.Errorf("--with: %w", err)
	}

	_, err = os.Lstat(filepath.Join(dir, directory.ClusterFile))
	extends := err == nil && len(addons) > 0
	if extends && (c.Flags().Changed("kubernetes") || c.Flags().Changed("store")) {
		return fmt.Errorf("%s has a cluster.yaml already: edit it, and leave out --kubernetes and --store", dir)
	}

	out, next := c.OutOrStdout(), "run"
	if !extends {
		f.Cluster = cmp.Or(f.Cluster, starter.NameOf(dir))
		written, err := starter.Write(dir, f.Options)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s: wrote %s for the cluster %s\n", dir, strings.Join(written, ", "), f.Cluster)
		next = "edit cluster.yaml, then run"
	}
	if len(addons) > 0 {
		added, err := starter.Add(dir, f.Cluster, addons)
		if err != nil {
			return err
		}
		printAdded(out, dir, added, addons)
	}
	fmt.Fprintf(out, "next: %s `%s`\n", next, human.Command("mirror", dir))
	return nil
}

func printAdded(out io.Writer, dir string, added starter.Added, addons []starter.Addon) {
	if len(added.Written) > 0 {
		fmt.Fprintf(out, "%s: wrote %s\n", dir, strings.Join(added.Written, ", "))
	}
	if len(added.Kept) > 0 {
		fmt.Fprintf(out, "%s: has %s already, whose files were kept\n", dir, strings.Join(added.Kept, ", "))
	}

	for _, a := range addons {
		if len(a.Variables) > 0 {
			fmt.Fprintf(out, "%s needs the IAM role %s: set `%s = true` in the Terraform module\n",
				a.Name, added.Roles[a.ServiceAccount], strings.Join(a.Variables, " = true` and `"))
		}
	}
	for _, warning := range added.Warnings {
		fmt.Fprintln(out, "warning:", warning)
	}
}

func schemaCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "schema",
		Short:   "print the JSON Schema of cluster.yaml and user-data, for editors",
		Example: "  rekindle schema > prod/" + starter.SchemaFile,
		RunE:    func(c *cobra.Command, _ []string) error { return printJSON(c.OutOrStdout(), config.JSONSchema()) },
	}
}
