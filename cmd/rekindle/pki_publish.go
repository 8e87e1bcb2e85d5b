package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"rekindle/agent/pki"
	"rekindle/operator/etcd/access"
	"rekindle/operator/oidc"
)

func pkiPublishCommand(flags *pkiFlags) *cobra.Command {
	var place string
	command := &cobra.Command{
		Use:   "publish STORE",
		Short: "keep the published keys of service account tokens current, for IRSA",
		Long: `STS reads the keys of the tokens' issuer from an object in S3. This command updates that object, and records it in the store.
From then on every step of "pki rotate ... service-account" updates it too. "pki import" records the object of a kOps cluster.`,
		Example: "  rekindle pki publish s3://my-bucket/prod --to s3://my-oidc/prod/openid/v1/jwks",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			caStore, err := flags.openCAStore(c, args[0])
			if err != nil {
				return err
			}
			if place == "none" {
				return oidc.Remember(c.Context(), caStore.Records, "")
			}
			if place == "" {
				if place, err = oidc.Place(c.Context(), caStore.Records); err != nil {
					return err
				}
			}
			if place == "" {
				return incomplete("the store names no object with published keys: give --to s3://BUCKET/PATH/openid/v1/jwks")
			}

			if err := flags.publishKeys(c, caStore, place); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "%s has the cluster's keys, and follows their rotations\n", place)
			return oidc.Remember(c.Context(), caStore.Records, place)
		},
	}
	command.Flags().StringVar(&place, "to", "", "the object, s3://BUCKET/PATH/openid/v1/jwks, or none to stop (default: the recorded one)")
	return command
}

func (f *pkiFlags) publishKeys(c *cobra.Command, caStore *pki.CAStore, place string) error {
	record, err := caStore.Record(c.Context(), pki.ServiceAccount)
	if err != nil {
		return err
	}
	a, err := record.Authority()
	if err != nil {
		return err
	}
	clients, err := access.Connect(c.Context(), f.at.AWS(f.shared.options(c.ErrOrStderr())))
	if err != nil {
		return err
	}

	written, err := oidc.Publish(c.Context(), clients.S3(""), place, a)
	if written {
		fmt.Fprintf(c.OutOrStdout(), "%s: updated\n", place)
	}
	return err
}
