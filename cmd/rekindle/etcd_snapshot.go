package main

import (
	"context"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/backup"
	"rekindle/internal/human"
	"rekindle/operator/etcd/admin"
)

func etcdSnapshotCommand(flags *etcdFlags) *cobra.Command {
	var file string
	command := &cobra.Command{
		Use:   "snapshot",
		Short: "take a backup of this node's etcd member now, into the store or a file",
		Long: `Takes a full backup now, outside the schedule. The backup is valid once it has been read back in full.
With --to it writes the same format as etcdctl snapshot save, including etcd's trailing checksum. It changes nothing in etcd.`,
		Example: `  rekindle etcd snapshot
  rekindle etcd snapshot --to /mnt/before-upgrade.db`,
	}
	flags.run = func(ctx context.Context, d *etcdContext, _ []string) error { return d.snapshot(ctx, file) }
	command.Flags().StringVar(&file, "to", "", "write a plain snapshot to this file instead; it must not exist")
	return command
}

func (d *etcdContext) snapshot(ctx context.Context, file string) error {
	local, name, closeClient, err := d.Local(ctx)
	if err != nil {
		return err
	}
	defer closeClient() //nolint:errcheck // the client only reads
	if file != "" {
		return d.save(ctx, local, name, file)
	}
	_, err = d.TakeBackup(ctx, local, name, backup.Manual)
	return err
}

// save writes a plain snapshot.
func (d *etcdContext) save(ctx context.Context, local *clientv3.Client, name, file string) error {
	d.Printf("writing a snapshot of member %s to %s", name, file)
	bar := newProgressBar(d.Err)
	saved, err := admin.Save(ctx, local, file, bar.reporter("snapshot"))
	bar.end()
	if err != nil {
		return err
	}
	d.Printf("%s: %s with a valid etcd checksum: sha256 %s; from etcd %s, at revision %d or after it",
		saved.Path, human.Bytes(saved.Size), saved.SHA256, saved.Version, saved.Revision)
	return nil
}
