package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rekindle/agent/etcd"
	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/access"
	"rekindle/operator/move"
	"rekindle/operator/move/kops"
	"rekindle/operator/oidc"
)

type pkiImportFlags struct {
	*pkiFlags
	only       []string
	encryption string
	newCluster bool
}

func pkiImportCommand(flags *pkiFlags) *cobra.Command {
	f := &pkiImportFlags{pkiFlags: flags}
	command := &cobra.Command{
		Use:   "import DIR STORE",
		Short: "import existing CAs from kubeadm, kOps or kube-aws",
		Long: `Imports /etc/kubernetes/pki of a kubeadm master (ca.crt, ca.key, etcd/ca.crt, ...), a cluster's directory in kOps' state
store, or kube-aws's credentials/ (ca.pem, ca-key.pem, ...). Everything is checked before anything is written, and no
CA in the store is replaced.

Masters then create no cluster in the store, but wait for the existing one: see docs/guides/move-in.md.`,
		Example: `  rekindle pki import ./pki s3://my-bucket/prod --cluster prod
  rekindle pki import s3://kops-state/prod.k8s.local s3://my-bucket/prod --cluster prod.k8s.local
  rekindle pki import ./credentials dir:///srv/store --cluster prod --only kubernetes,service-account --new-cluster`,
		Args:        cobra.ExactArgs(2),
		Annotations: map[string]string{ownSource: "true"},
		RunE:        func(c *cobra.Command, args []string) error { return f.run(c, args[0], args[1]) },
	}
	set := command.Flags()
	set.StringSliceVar(&f.only, "only", nil, "only these CAs; others are neither imported nor created")
	set.StringVar(&f.encryption, "encryption-config", "", "the old API server's EncryptionConfiguration, to keep for kubernetes.encryptionConfig")
	set.BoolVar(&f.newCluster, "new-cluster", false, "let the first master create an empty cluster under these CAs, and create those that are missing")
	return command
}

// imports is what a directory has.
type imports struct {
	found         []pki.Import
	notes         []string
	encryption    []byte // nil without one
	publishedKeys string
}

func (f *pkiImportFlags) run(c *cobra.Command, dir, place string) error {
	ctx, out := c.Context(), c.OutOrStdout()
	names, err := selectCAs(f.only)
	if err != nil {
		return err
	}
	caStore, err := f.openCAStoreForCreate(c, place)
	if err != nil {
		return err
	}
	files, err := openKopsState(c, f.shared, f.at, dir, true)
	if err != nil {
		return err
	}
	in, err := f.read(files)
	if err != nil {
		return exit{exitUsage, fmt.Errorf("%s: %w", dir, err)}
	}

	conflicts := []error{move.CheckEncryptionConfig(ctx, caStore.Records, in.encryption)}
	for _, one := range in.found {
		_, err := caStore.CheckImport(ctx, one.Authority)
		conflicts = append(conflicts, err)
	}
	if err := errors.Join(conflicts...); err != nil {
		return err
	}

	for _, note := range in.notes {
		fmt.Fprintln(out, note)
	}
	waits, err := move.AwaitCluster(ctx, f.opened, caStore.Logger, in.found, f.newCluster)
	if err != nil {
		return err
	}
	if err := in.write(ctx, caStore, names, waits, out); err != nil {
		return err
	}
	if waits {
		fmt.Fprintln(out, "Masters wait for the existing cluster's data: see `rekindle move status`. For an empty cluster, repeat this with --new-cluster.")
	}
	if !f.newCluster {
		warnOfEmptyCluster(ctx, caStore.Records, out)
	}
	return nil
}

// warnOfEmptyCluster says that an earlier --new-cluster is still in force.
func warnOfEmptyCluster(ctx context.Context, records store.Records, w io.Writer) {
	record, _, err := etcd.ReadLineage(ctx, records, "main")
	if err == nil && record.IsUnclaimed() {
		fmt.Fprintln(w, "warning: after an earlier --new-cluster, the first master creates an empty cluster. "+
			"To move a cluster in, run `rekindle etcd adopt --live` or `rekindle etcd import` before you launch one.")
	}
}

// openKopsState opens a local directory, or fetches a cluster's directory in a state store in S3.
func openKopsState(c *cobra.Command, shared *globalFlags, at access.Remote, place string, secrets bool) (fs.FS, error) {
	if !strings.HasPrefix(place, "s3://") {
		if _, err := os.Stat(place); err != nil {
			return nil, exit{exitUsage, err}
		}
		return os.DirFS(place), nil
	}

	at.Store = strings.TrimSuffix(place, "/")
	state, _, err := at.Open(c.Context(), at.AWS(shared.options(c.ErrOrStderr())))
	if err != nil {
		return nil, err
	}
	files, err := kops.Fetch(c.Context(), state, secrets)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", place, err)
	}
	return files, nil
}

func (f *pkiImportFlags) read(files fs.FS) (in imports, err error) {
	if kops.HasKeysets(files) {
		var errSecret error
		in.found, err = kops.Authorities(files, f.only, time.Now())
		in.encryption, errSecret = kops.EncryptionConfig(files)
		in.publishedKeys, err = kops.PublishedKeys(files), errors.Join(err, errSecret)
	} else {
		in.found, in.notes, err = pki.FindImports(files, f.only, time.Now())
	}

	if err == nil && f.encryption != "" {
		in.encryption, err = readInput(keyboard, f.encryption)
	}
	if err == nil && in.encryption != nil {
		_, err = encryption.Parse(in.encryption)
	}
	return in, err
}

// write stores what was found. While masters wait for a cluster it creates no authority, because the right one could not replace it.
func (in imports) write(ctx context.Context, caStore *pki.CAStore, names []string, waits bool, w io.Writer) error {
	caStore.Force = true // an operator who imports knows that the cluster already existed
	for _, name := range names {
		if waits && !slices.ContainsFunc(in.found, func(i pki.Import) bool { return i.Name == name }) {
			fmt.Fprintf(w, "%s: not in the directory: import it too, or create it with `rekindle pki init --force` if the old cluster has none\n", name)
			continue
		}
		result, err := importOrCreate(ctx, caStore, in.found, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: %s\n", name, result)
	}

	if in.encryption != nil {
		if err := store.Change(ctx, caStore.Records, storekey.EncryptionConfig, func([]byte) ([]byte, error) { return in.encryption, nil }); err != nil {
			return err
		}
		fmt.Fprintf(w, "the keys of Secrets: stored for `kubernetes.encryptionConfig: s3:%s`\n", storekey.EncryptionConfig)
	}
	if in.publishedKeys != "" && slices.Contains(names, pki.ServiceAccount) {
		if err := oidc.Remember(ctx, caStore.Records, in.publishedKeys); err != nil {
			return err
		}
		fmt.Fprintf(w, "IRSA: rotations of service-account will update %s\n", in.publishedKeys)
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
