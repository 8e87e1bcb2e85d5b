package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/network/podnet"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// SharedSettings returns the settings by which the nodes of a clone would reach the original cluster, whose store is named from.
func SharedSettings(original, clone *config.Config, from string) (paths []string) {
	shared := func(path string, a, b []string) {
		if slices.ContainsFunc(b, func(value string) bool { return value != "" && slices.Contains(a, value) }) {
			paths = append(paths, path)
		}
	}
	one := func(path, a, b string) { shared(path, []string{a}, []string{b}) }
	ref := func(path string, a, b config.Ref) {
		if inStore := strings.HasPrefix(string(b), "s3:") && !strings.HasPrefix(string(b), "s3://"); !inStore {
			one(path, string(a), string(b))
		}
	}

	one("store", from, store.Name(clone.Store))
	one("etcd.replica.store", store.Name(original.Etcd.Replica.Store), store.Name(clone.Etcd.Replica.Store))
	one("kubernetes.apiEndpoint", original.Kubernetes.APIEndpoint, clone.Kubernetes.APIEndpoint)
	one("addresses.elasticIP", original.Addresses.ElasticIP, clone.Addresses.ElasticIP)
	one("addresses.networkInterface", original.Addresses.NetworkInterface, clone.Addresses.NetworkInterface)
	shared("etcd.endpoints", original.Etcd.Endpoints, clone.Etcd.Endpoints)
	shared("discovery.masters", original.Discovery.Masters, clone.Discovery.Masters)
	ref("discovery.gossip.keyring", original.Discovery.Gossip.Keyring, clone.Discovery.Gossip.Keyring)
	for _, name := range slices.Sorted(maps.Keys(clone.PKI.Authorities)) {
		ref("pki.authorities."+name, original.PKI.Authorities[name].Key, clone.PKI.Authorities[name].Key)
	}
	return paths
}

// CheckUnused fails unless the store can take a clone of a backup: it has no cluster, and at most the rest of an interrupted attempt.
// A backup that is still to be made from the history has no ID.
func (o *Operator) CheckUnused(ctx context.Context, entry backup.Entry) error {
	p, err := o.Inspect(ctx)
	switch {
	case errors.Is(err, store.ErrNoStore):
		return fmt.Errorf("%w: create it first", store.ErrNoStore)
	case err != nil:
		return err
	case p.Unknown != nil:
		return fmt.Errorf("its lineage cannot be read: %w", p.Unknown)
	case p.Record != nil:
		return fmt.Errorf("it has a cluster: %s; clone into an unused prefix", Title(p.Record))
	}

	for _, e := range p.Backups.Entries {
		same, again := e.ID == entry.ID, "--backup "+e.ID
		if entry.ID == "" {
			same, again = e.Revision == entry.Revision, fmt.Sprint("--at ", e.Revision)
		}
		if !same || len(e.Deltas) > len(entry.Deltas) {
			return fmt.Errorf("it has the backup %s: clone into an unused prefix, or finish an interrupted clone with %s", e.ID, again)
		}
	}
	return nil
}

// CopyBackup copies a backup from another store, and verifies the copy. It can be repeated after an interruption.
func (o *Operator) CopyBackup(ctx context.Context, from store.Store, entry backup.Entry) error {
	reaches := entry.Reaches()
	entry.Deltas = slices.DeleteFunc(slices.Clone(entry.Deltas), func(d backup.DeltaEntry) bool { return d.Last > reaches }) // after a gap

	keys := []string{entry.SnapshotKey()}
	for _, d := range entry.Deltas {
		keys = append(keys, d.Key)
	}
	for _, key := range append(keys, entry.ManifestKey()) {
		if err := copyBlob(ctx, from, o.Store, key); err != nil {
			return err
		}
	}

	checked, err := o.Verify(ctx, entry, nil)
	if err == nil && len(checked.Damaged) > 0 {
		err = fmt.Errorf("backup %s is damaged: %s; clone another into an unused prefix", entry.ID, strings.Join(checked.Damaged, "; "))
	}
	return err
}

// Clone makes a cluster of a backup that this store has got from another. It copies what the masters must know about the data. It writes
// the record last, under a new UID, so it can be repeated after an interruption and no disk of the original fits the clone.
func (o *Operator) Clone(ctx context.Context, from store.Store, name string, entry backup.Entry, origin etcd.Origin) (_ *etcd.Lineage, err error) {
	if err := errors.Join(versions.Copy(ctx, from, o.Store), podnet.CopyOwner(ctx, from, o.Store), copyEncryptionConfig(ctx, from, o.Store)); err != nil {
		return nil, err
	}

	if origin.Prefix, err = versions.EtcdPrefix(ctx, from); err != nil {
		return nil, err
	}

	uid := etcd.NewUID()
	origin.Generation, origin.Clone = entry.Generation, true
	record := &etcd.Lineage{
		UID: uid, Generation: entry.Generation, State: etcd.Running, Token: etcd.ClusterToken(uid, entry.Generation),
		Holder: etcd.LastWriter{Instance: etcd.ByOperator}, Members: []etcd.Member{}, Store: name, Origin: &origin,
	}
	return record, o.Create(ctx, record)
}

// copyEncryptionConfig copies the keys of the Secrets that a cluster has brought with it, if there are any.
func copyEncryptionConfig(ctx context.Context, from, to store.Records) error {
	data, _, err := from.Get(ctx, storekey.EncryptionConfig)
	if err == nil {
		_, err = to.Put(ctx, storekey.EncryptionConfig, data, "")
	}
	if errors.Is(err, store.ErrAbsent) || errors.Is(err, store.ErrConflict) {
		return nil
	}
	return err
}

func copyBlob(ctx context.Context, from, to store.Blobs, key string) error {
	body, err := from.Open(ctx, key, 0, 0)
	if err != nil {
		return err
	}
	defer body.Close()

	if _, err := to.Upload(ctx, key, body); !errors.Is(err, store.ErrConflict) {
		return err
	}
	return nil // an earlier attempt has copied it
}
