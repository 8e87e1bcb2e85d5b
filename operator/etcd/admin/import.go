package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan/encryption"
	"rekindle/internal/stored"
)

// Snapshot is a checked snapshot that may be imported. It must be closed.
type Snapshot struct {
	*backup.Received
	// Secrets has the newest Secret of each provider other than the agent's, by provider.
	Secrets   map[string]encryption.Secret
	FromAgent bool // its cluster was run by this product

	isKubernetes bool
	plain        map[string]bool // the keys of the Secrets whose newest revision is not encrypted
	rootCA       []byte          // the ConfigMap with the authorities that pods trust
}

// plainSecret begins a Secret that is not encrypted: Kubernetes' magic number, then the version and
// the kind in protobuf (k8s.io/apimachinery/pkg/runtime.Unknown).
const plainSecret = "k8s\x00\n\x0c\n\x02v1\x12\x06Secret"

// visit takes each revision of each key, oldest first. A deletion has no value.
func (s *Snapshot) visit(key, value []byte) {
	if object, err := stored.Object(value); err == nil {
		value = object
	}

	switch {
	case bytes.HasSuffix(key, []byte("/namespaces/kube-system")):
		s.isKubernetes = true
	case bytes.HasSuffix(key, []byte("/leases/kube-system/rekindle-nodes")):
		s.FromAgent = true
	case bytes.HasSuffix(key, []byte("/configmaps/kube-system/kube-root-ca.crt")):
		s.rootCA = bytes.Clone(value)
	case bytes.HasPrefix(value, []byte(plainSecret)):
		s.plain[string(key)] = true
	case bytes.Contains(key, []byte("/secrets/")):
		delete(s.plain, string(key))
		if provider := encryption.ForeignProvider(value); provider != "" {
			s.Secrets[provider] = encryption.Secret{Key: bytes.Clone(key), Value: bytes.Clone(value)}
		}
	}
}

func newSnapshot() *Snapshot {
	return &Snapshot{Secrets: map[string]encryption.Secret{}, plain: map[string]bool{}}
}

// CheckImport fails if the store cannot take a snapshot.
func (p StoreState) CheckImport() error {
	_, err := p.arrivalRecord()
	return err
}

// ReadSnapshot copies a snapshot into scratch, and checks that masters can run the cluster from it. It writes nothing to the store.
func (o *Operator) ReadSnapshot(ctx context.Context, scratch string, open func(context.Context) (io.ReadCloser, error)) (*Snapshot, error) {
	s := newSnapshot()
	var err error
	s.Received, err = backup.Receive(ctx, scratch, open, s.visit)
	if err != nil {
		return nil, err
	}

	err = datadir.CheckForeignVersion(s.Version)
	if err == nil && o.Cluster == "main" && !s.isKubernetes {
		err = errors.New("it has no namespace kube-system, so the cluster would start empty: is it a snapshot of the etcd for events?")
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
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
