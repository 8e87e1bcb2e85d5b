package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/pki"
)

func pkiImportCommand(flags *pkiFlags) *cobra.Command {
	var only []string
	command := &cobra.Command{
		Use:   "import DIR STORE",
		Short: "import existing authorities from the files of kubeadm or kube-aws",
		Long: `Imports /etc/kubernetes/pki of a kubeadm master (ca.crt, ca.key, etcd/ca.crt, ...) or kube-aws's credentials/ (ca.pem,
ca-key.pem, ...), and creates any missing CAs. Everything is checked before anything is written, and nothing in the
store is replaced.`,
		Example: "  rekindle pki import ./pki s3://my-bucket/prod --cluster prod\n" +
			"  rekindle pki import ./credentials dir:///srv/store --cluster prod --only kubernetes,service-account",
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			names, err := selectCAs(only)
			if err != nil {
				return err
			}
			caStore, err := flags.openCAStoreForCreate(c, args[1])
			if err != nil {
				return err
			}
			return pkiImport(c.Context(), caStore, args[0], only, names, c.OutOrStdout())
		},
	}
	command.Flags().StringSliceVar(&only, "only", nil, "only these authorities; others are neither imported nor created")
	return command
}

func pkiImport(ctx context.Context, caStore *pki.CAStore, dir string, only, names []string, w io.Writer) error {
	if _, err := os.Stat(dir); err != nil {
		return exit{exitUsage, err}
	}
	found, notes, err := pki.FindImports(os.DirFS(dir), only, time.Now())
	if err != nil {
		return exit{exitUsage, fmt.Errorf("%s: %w", dir, err)}
	}
	var foreign []error
	for _, one := range found {
		_, err := caStore.CheckImport(ctx, one.Authority)
		foreign = append(foreign, err)
	}
	if err := errors.Join(foreign...); err != nil {
		return err
	}
	for _, note := range notes {
		fmt.Fprintln(w, note)
	}
	caStore.Force = true // an operator who imports knows that the cluster already existed
	for _, name := range names {
		result, err := importOrCreate(ctx, caStore, found, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: %s\n", name, result)
	}
	return nil
}

// importOrCreate imports a CA, or creates it if the directory does not have it. It returns a description of the result.
func importOrCreate(ctx context.Context, caStore *pki.CAStore, found []pki.Import, name string) (string, error) {
	at := slices.IndexFunc(found, func(i pki.Import) bool { return i.Name == name })
	if at < 0 {
		a, created, err := ensureCA(ctx, caStore, name)
		if err != nil {
			return "", err
		}
		if created {
			return "not in the directory, created: " + describeCA(a), nil
		}
		return "not in the directory, already exists: " + describeCA(a), nil
	}
	one := found[at]
	imported, err := caStore.Import(ctx, one.Authority)
	if err != nil {
		return "", err
	}
	if !imported {
		return "unchanged: " + describeCA(one.Authority), nil
	}
	return fmt.Sprintf("imported from %s: %s", strings.Join(one.Files, ", "), describeCA(one.Authority)), nil
}
