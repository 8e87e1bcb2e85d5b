package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/admin"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/human"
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
	local, name, closeClient, err := d.local(ctx)
	if err != nil {
		return err
	}
	defer closeClient() //nolint:errcheck // the client only reads
	if file != "" {
		return d.save(ctx, local, name, file)
	}
	_, err = d.takeBackup(ctx, local, name, backup.Manual)
	return err
}

// local connects to this node's member and returns its client and name.
func (d *etcdContext) local(ctx context.Context) (local *clientv3.Client, name string, closeClient func() error, err error) {
	if d.Member == nil {
		return nil, "", nil, fmt.Errorf("this node has no member of etcd %s: run it on one that does, see `rekindle etcd members`", d.operator.Cluster)
	}
	self, err := d.self()
	if err != nil {
		return nil, "", nil, err
	}
	client, err := d.Dial(ctx, []peers.Endpoint{self})
	if err != nil {
		return nil, "", nil, err
	}
	if local, err = client.Local(self); err != nil {
		client.Close()
		return nil, "", nil, err
	}
	return local, self.Name, client.Close, nil
}

// self returns this node's member from the record or, if there is no record, from the marker in its data directory.
func (d *etcdContext) self() (peers.Endpoint, error) {
	if d.Record != nil {
		for _, m := range d.Record.Members {
			if m.Instance == d.Instance && m.ClientURL != "" {
				return peers.Endpoint{Name: m.Name, URL: m.ClientURL, Address: m.Address}, nil
			}
		}
		return peers.Endpoint{}, fmt.Errorf("the lineage has no member of etcd %s on this instance, %s: run it on one of the nodes that "+
			"`rekindle etcd members` shows", d.operator.Cluster, d.Instance)
	}
	dir, err := d.Path(d.Member.DataDir)
	if err != nil {
		return peers.Endpoint{}, err
	}
	marker, err := datadir.ReadMarker(dir)
	if err != nil {
		return peers.Endpoint{}, err
	}
	if marker == nil {
		return peers.Endpoint{}, fmt.Errorf("etcd %s has no lineage, and %s has no marker: there is no member here", d.operator.Cluster, dir)
	}
	return peers.Endpoint{Name: marker.Member, URL: d.Member.ClientURLOf(marker.Member), Address: d.Member.Address}, nil
}

// takeBackup writes a full backup to the store.
func (d *etcdContext) takeBackup(ctx context.Context, local *clientv3.Client, name string, reason backup.Reason) (entry backup.Entry, err error) {
	if d.Record == nil || d.Record.State != etcd.Running {
		return entry, errors.New("a backup needs a running lineage: " + d.title() + "; write a file instead, with --to")
	}
	d.printf("%s", d.title())
	d.printf("taking a full backup of member %s; it is spooled in %s until it is uploaded", name, d.Spool)
	taker, err := backup.NewTaker(backup.Options{
		Etcd: local, Blobs: d.Store, Records: d.Store, Cluster: d.operator.Cluster, UID: d.Record.UID, Generation: d.Record.Generation,
		Member: name, Reason: reason, SpoolDir: d.Spool, Fence: etcd.Fence(d.operator.Store, d.operator.Cluster, d.Record),
	})
	if err != nil {
		return entry, err
	}
	start := time.Now()
	entry, manifest, err := taker.Take(ctx)
	if errors.Is(err, backup.ErrNotNow) {
		return entry, exit{exitNotYet, fmt.Errorf("%w; see `rekindle etcd members`, and take it on another master", err)}
	}
	if err != nil {
		return entry, err
	}
	d.printf("backup %s: revision %d, %s, stored as %s, read back and found equal, in %s", entry.ID, manifest.Revision,
		human.Bytes(manifest.Size), human.Bytes(manifest.Stored), human.Duration(time.Since(start)))
	return entry, nil
}

// save writes a plain snapshot.
func (d *etcdContext) save(ctx context.Context, local *clientv3.Client, name, file string) error {
	d.printf("writing a snapshot of member %s to %s", name, file)
	bar := newProgressBar(d.err)
	saved, err := admin.Save(ctx, local, file, bar.reporter("snapshot"))
	bar.end()
	if err != nil {
		return err
	}
	d.printf("%s: %s with a valid etcd checksum: sha256 %s; from etcd %s, at revision %d or after it",
		saved.Path, human.Bytes(saved.Size), saved.SHA256, saved.Version, saved.Revision)
	return nil
}
