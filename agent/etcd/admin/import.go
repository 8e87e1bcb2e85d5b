package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"rekindle/agent/encryption"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/pki"
	"rekindle/agent/store"
)

// Snapshot is a checked snapshot that may be imported. It must be closed.
type Snapshot struct {
	*backup.Received
	// Secrets has the newest Secret of each provider other than the agent's, by provider.
	Secrets   map[string]encryption.Secret
	FromAgent bool // its cluster was run by this product
}

// CheckImport fails if the store cannot take a snapshot.
func (p StoreState) CheckImport() error {
	_, err := p.arrivalRecord()
	return err
}

// ReadSnapshot copies a snapshot into scratch, and checks that masters can run the cluster from it. It writes nothing to the store.
func (o *Operator) ReadSnapshot(ctx context.Context, scratch string, open func(context.Context) (io.ReadCloser, error)) (*Snapshot, error) {
	s, isKubernetes := &Snapshot{Secrets: map[string]encryption.Secret{}}, false
	var err error
	s.Received, err = backup.Receive(ctx, scratch, open, func(key, value []byte) {
		isKubernetes = isKubernetes || bytes.HasSuffix(key, []byte("/namespaces/kube-system"))
		s.FromAgent = s.FromAgent || bytes.HasSuffix(key, []byte("/leases/kube-system/rekindle-nodes"))
		if provider := encryption.ForeignProvider(value); provider != "" && bytes.Contains(key, []byte("/secrets/")) {
			s.Secrets[provider] = encryption.Secret{Key: bytes.Clone(key), Value: bytes.Clone(value)}
		}
	})
	if err != nil {
		return nil, err
	}

	err = datadir.CheckForeignVersion(s.Version)
	if err == nil && o.Cluster == "main" && !isKubernetes {
		err = errors.New("it has no namespace kube-system, so the cluster would start empty: is it a snapshot of the etcd for events?")
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// AgainstImporting returns the reasons why the store's masters could not serve a snapshot.
func (o *Operator) AgainstImporting(ctx context.Context, s *Snapshot) (all []Objection, err error) {
	if _, _, err := o.Store.Get(ctx, pki.RecordKey(pki.Kubernetes)); errors.Is(err, store.ErrAbsent) {
		all = append(all, Objection{"the store has no authorities, so the old nodes, kubeconfigs and tokens would not be valid",
			"run `rekindle pki import` first. If pki.authorities names them, or they are lost, go on"})
	} else if err != nil {
		return nil, err
	}

	file := new(encryption.File)
	data, _, err := o.Store.Get(ctx, encryption.StoreKey)
	if err == nil {
		file, err = encryption.Parse(data)
	}
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return nil, err
	}
	for _, provider := range slices.Sorted(maps.Keys(s.Secrets)) {
		if secret := s.Secrets[provider]; !file.Opens(secret.Key, secret.Value) {
			all = append(all, Objection{fmt.Sprintf("the store has no key that decrypts the Secrets of %q", provider),
				"give `rekindle pki import` the old API server's file with --encryption-config"})
		}
	}
	return all, nil
}

// Import makes a snapshot the backup that the next master restores. Masters wait from its first write to its last, and it can be
// repeated until one has begun.
func (o *Operator) Import(ctx context.Context, p StoreState, s *Snapshot) (backup.Entry, error) {
	record, err := p.arrivalRecord()
	if err != nil {
		return backup.Entry{}, err
	}
	record.Move = etcd.Importing
	if err := o.Write(ctx, p, record); err != nil {
		return backup.Entry{}, err
	}
	if o.Cluster == "main" && !s.FromAgent {
		if err := RecordArrival(ctx, o.Store); err != nil {
			return backup.Entry{}, err
		}
	}

	entry, err := s.Store(ctx, backup.Options{
		Blobs: o.Store, Records: o.Store, Cluster: o.Cluster, UID: record.UID, Generation: record.Generation, Member: etcd.ByOperator,
		Fence: etcd.Fence(o.Store, o.Cluster, record), Log: o.Logger,
	})
	if err != nil {
		return entry, err
	}

	now, version, err := etcd.ReadLineage(ctx, o.Store, o.Cluster)
	switch {
	case err != nil:
		return entry, err
	case now.Holder != record.Holder:
		return entry, fmt.Errorf("the lineage has changed meanwhile: %s", Title(now))
	}
	now.Move = etcd.Imported
	return entry, o.Swap(ctx, now, version)
}
