package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"rekindle/agent/pki"
)

func pkiSealCommand(flags *pkiFlags) *cobra.Command {
	var force bool
	command := &cobra.Command{
		Use:   "seal STORE",
		Short: "encrypt the private keys in a store with a KMS key",
		Long: `Encrypts the unsealed keys in the store. A versioned bucket keeps the older objects: delete those versions, or rotate
the CAs, if they may have been read.`,
		Example: "  rekindle pki seal s3://my-bucket/prod --kms-key alias/pki",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			flags.seal = true
			caStore, err := flags.openCAStore(c, args[0])
			if err != nil {
				return err
			}
			caStore.Logger = nil // it would warn about the keys that are about to be sealed
			for _, name := range pki.Names {
				changed, err := caStore.Reseal(c.Context(), name, force)
				result := "already sealed"
				switch {
				case errors.Is(err, pki.ErrAbsent):
					result = "not there"
				case err != nil:
					return err
				case changed:
					result = "sealed"
				}
				fmt.Fprintf(c.OutOrStdout(), "%s: %s\n", name, result)
			}
			return nil
		},
	}
	command.Flags().BoolVar(&force, "force", false, "re-encrypt keys that are already sealed, after changing the KMS key")
	return command
}
