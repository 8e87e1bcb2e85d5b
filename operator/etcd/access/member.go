package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/versions"
	"rekindle/internal/human"
)

// Local connects to this node's member and returns its client and name.
func (e *Etcd) Local(ctx context.Context) (local *clientv3.Client, name string, closeClient func() error, err error) {
	if e.Member == nil {
		return nil, "", nil, fmt.Errorf("this node has no member of etcd %s: run it on one that does, see `rekindle etcd members`", e.Operator.Cluster)
	}
	self, err := e.Self()
	if err != nil {
		return nil, "", nil, err
	}
	client, err := e.Dial(ctx, []peers.Endpoint{self})
	if err != nil {
		return nil, "", nil, err
	}
	if local, err = client.Local(self); err != nil {
		client.Close()
		return nil, "", nil, err
	}
	return local, self.Name, client.Close, nil
}

// Self returns this node's member from the record or, if there is no record, from the marker in its data directory.
func (e *Etcd) Self() (peers.Endpoint, error) {
	if e.Record != nil {
		for _, m := range e.Record.Members {
			if m.Instance == e.Instance && m.ClientURL != "" {
				return peers.Endpoint{Name: m.Name, URL: m.ClientURL, Address: m.Address}, nil
			}
		}
		return peers.Endpoint{}, fmt.Errorf("the lineage has no member of etcd %s on this instance, %s: run it on one of the nodes that "+
			"`rekindle etcd members` shows", e.Operator.Cluster, e.Instance)
	}
	dir, err := e.Path(e.Member.DataDir)
	if err != nil {
		return peers.Endpoint{}, err
	}
	marker, err := datadir.ReadMarker(dir)
	if err != nil {
		return peers.Endpoint{}, err
	}
	if marker == nil {
		return peers.Endpoint{}, fmt.Errorf("etcd %s has no lineage, and %s has no marker: there is no member here", e.Operator.Cluster, dir)
	}
	return peers.Endpoint{Name: marker.Member, URL: e.Member.ClientURLOf(marker.Member), Address: e.Member.Address}, nil
}

// TakeBackup writes a full backup to the store.
func (e *Etcd) TakeBackup(ctx context.Context, local *clientv3.Client, name string, reason backup.Reason) (entry backup.Entry, err error) {
	if e.Record == nil || e.Record.State != etcd.Running {
		return entry, errors.New("a backup needs a running lineage: " + e.Title() + "; write a file instead, with --to")
	}
	e.Printf("%s", e.Title())
	e.Printf("taking a full backup of member %s; it is spooled in %s until it is uploaded", name, e.Spool)
	runs, _ := versions.Read(ctx, e.Store) // a backup is worth more than its version
	taker, err := backup.NewTaker(backup.Options{
		Etcd: local, Blobs: e.Store, Records: e.Store, Cluster: e.Operator.Cluster, UID: e.Record.UID, Generation: e.Record.Generation,
		Member: name, Reason: reason, SpoolDir: e.Spool, Fence: etcd.Fence(e.Operator.Store, e.Operator.Cluster, e.Record),
		Kubernetes: runs.KubernetesVersion(),
	})
	if err != nil {
		return entry, err
	}
	start := time.Now()
	entry, manifest, err := taker.Take(ctx)
	if errors.Is(err, backup.ErrNotNow) {
		return entry, fmt.Errorf("%w; see `rekindle etcd members`, and take it on another master", err)
	}
	if err != nil {
		return entry, err
	}
	e.Printf("backup %s: revision %d, %s, stored as %s, read back and found equal, in %s", entry.ID, manifest.Revision,
		human.Bytes(manifest.Size), human.Bytes(manifest.Stored), human.Duration(time.Since(start)))
	return entry, nil
}
