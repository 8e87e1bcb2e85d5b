package main

import (
	"fmt"

	"github.com/spf13/cobra"
)

func pkiInitCommand(flags *pkiFlags) *cobra.Command {
	var only []string
	var force bool
	command := &cobra.Command{
		Use:   "init STORE",
		Short: "create the CAs that are missing in the store",
		Long: `Creates the CAs that the first master would otherwise create. Use it to encrypt or seal the keys with permissions that no
node has, or to have the CA before the first boot. Existing CAs are kept.`,
		Example: "  rekindle pki init s3://my-bucket/prod --cluster prod --kms-key alias/pki --seal",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			names, err := selectCAs(only)
			if err != nil {
				return err
			}
			caStore, err := flags.openCAStoreForCreate(c, args[0])
			if err != nil {
				return err
			}
			caStore.Force = force
			for _, name := range names {
				a, created, err := ensureCA(c.Context(), caStore, name)
				if err != nil {
					return err
				}
				result := "already exists"
				if created {
					result = "created"
				}
				fmt.Fprintf(c.OutOrStdout(), "%s: %s: %s\n", name, result, describeCA(a))
			}
			return nil
		},
	}
	command.Flags().StringSliceVar(&only, "only", nil, "only these CAs")
	command.Flags().BoolVar(&force, "force", false, "create them even if the cluster has or had others; every node must then be replaced")
	return command
}
