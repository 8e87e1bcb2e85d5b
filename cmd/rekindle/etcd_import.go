package main

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/spf13/cobra"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
	"rekindle/operator/etcd/snapshot"
	"rekindle/operator/move"
)

type etcdImportFlags struct {
	*etcdFlags
	scratch, kmsKey string
	yes, force      bool
}

func etcdImportCommand(flags *etcdFlags) *cobra.Command {
	f := etcdImportFlags{etcdFlags: flags}
	command := &cobra.Command{
		Use:   "import FILE|URL",
		Short: "make another cluster's snapshot the backup that the first master restores",
		Long: `Use this for a cluster that is down. It takes a snapshot of etcdctl, plain or packed with gzip, zstd or bzip2, or a
directory of etcd-manager's backups, of which it takes the newest. Both may be local or in S3, and a snapshot may be at
an https URL.

It checks the whole snapshot before it writes to the store. Until a master has begun to restore it, you can import
another. Exits with 2 if the snapshot is damaged.`,
		Example: `  rekindle etcd import snapshot.db --store s3://my-bucket/prod
  rekindle etcd import s3://kops-state/prod.k8s.local/backups/etcd/main --store s3://my-bucket/prod`,
		Args:        cobra.ExactArgs(1),
		Annotations: map[string]string{ownSource: "true"},
	}
	flags.run = func(ctx context.Context, d *etcdContext, args []string) error {
		return f.importSnapshot(ctx, d, args[0])
	}
	set := command.Flags()
	set.StringVar(&f.scratch, "scratch", os.TempDir(), "directory with room for the unpacked snapshot")
	set.StringVar(&f.kmsKey, "kms-key", "", "KMS key that encrypts the backup in the bucket (etcd.backup.kmsKey)")
	set.BoolVar(&f.force, "force", false, "even if the store lacks the CAs, or the keys of the Secrets")
	set.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return command
}

func (f *etcdImportFlags) importSnapshot(ctx context.Context, d *etcdContext, place string) error {
	if err := d.CheckImport(); err != nil {
		return err
	}
	clients := f.at.AWS(f.shared.options(d.Err))
	if f.kmsKey != "" {
		at := f.at
		at.Store = d.Place
		encrypted, _, err := at.Open(ctx, clients, store.EncryptUnder(storekey.Backups(f.name), f.kmsKey))
		if err != nil {
			return err
		}
		d.Operator.Store = encrypted
	}

	source, err := snapshot.Find(ctx, place, f.name, func(bucket string) (store.Blobs, error) {
		at := f.at
		at.Store = "s3://" + bucket
		opened, _, err := at.Open(ctx, clients)
		return opened, err
	})
	if err != nil {
		name, _, _ := strings.Cut(place, "?")
		return exit{exitUsage, fmt.Errorf("%s: %w", name, err)}
	}
	found, err := d.Operator.ReadSnapshot(ctx, f.scratch, source.Open)
	if err != nil {
		return exit{exitUsage, fmt.Errorf("%s: %w. The store is unchanged", source.Name, err)}
	}
	defer found.Close()

	d.describeImport(source.Name, found)
	objections, err := d.Operator.AgainstImporting(ctx, found)
	if err == nil {
		err = object(f.command, append(objections, f.againstPublication(d, found)...), f.force)
	}
	if err != nil {
		return err
	}
	if err := confirm(f.yes, "yes", d.Out); err != nil {
		return err
	}
	entry, err := d.Operator.Import(ctx, d.StoreState, found)
	if err = d.HandleConflict(ctx, err); err != nil {
		return fmt.Errorf("%w; masters wait until an import has ended, so run it again", err)
	}
	d.Printf("\nwritten: backup %s, %s. Launch the masters: the first one restores it.", entry.ID, human.Bytes(entry.Stored))
	return nil
}

// againstPublication objects if the published masters would not decrypt the snapshot's Secrets.
func (f *etcdImportFlags) againstPublication(d *etcdContext, found *admin.Snapshot) []admin.Objection {
	if len(found.Secrets) == 0 {
		return nil
	}

	var ours move.Ours
	published := moveFlags{at: f.at}
	published.at.Store = d.Place
	_, clients, err := published.at.Open(f.command.Context(), f.at.AWS(f.shared.options(d.Err)))
	if err == nil {
		err = published.readPublication(f.command, &ours, func() *s3.Client { return clients.S3("") })
	}

	return move.AgainstImportingSecrets(ours, err)
}

func (d *etcdContext) describeImport(name string, found *admin.Snapshot) {
	d.Printf("%s", d.Title())
	d.Printf("%s is sound: etcd %s, revision %d, %s.", name, found.Version, found.Revision, human.Bytes(found.Size))
	d.Printf("Lost: all that the old cluster wrote after it. The old masters must never start again, or there are two clusters.")
	if d.Record.IsUnclaimed() {
		d.Printf("warning: if `rekindle pki import --new-cluster` has created any CA, the old cluster's is not trusted: use another store.")
	}
}
