package etcd

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// ReadLineage returns a cluster's record and its version, or nil and store.ErrAbsent if there is none.
func ReadLineage(ctx context.Context, records store.Records, cluster string) (*Lineage, store.Version, error) {
	raw, version, err := records.Get(ctx, storekey.Lineage(cluster))
	if err != nil {
		return nil, "", err
	}
	record, err := ParseLineage(raw)
	return record, version, err
}

// Lineage returns the current record from the store, or nil if there is none.
func (r *Reconciler) Lineage(ctx context.Context, cluster string) (*Lineage, error) {
	record, _, err := ReadLineage(ctx, r.Records, cluster)
	if errors.Is(err, store.ErrAbsent) {
		return nil, nil
	}
	return record, err
}

// RecentLineage is like Lineage, but may return what another loop has read within maxAge. It also returns when that read began. The
// caller must not change the record.
func (r *Reconciler) RecentLineage(ctx context.Context, cluster string, maxAge time.Duration) (record *Lineage, at time.Time, err error) {
	r.memory().of(cluster, func(w *clusterMemory) { record, at = w.read, w.readAt })
	if record != nil && time.Since(at) < maxAge {
		return record, at, nil
	}

	at = time.Now()
	record, err = r.Lineage(ctx, cluster)
	return record, at, err
}

// read reads the record, and keeps it for RecentLineage.
func (r *Reconciler) read(ctx context.Context, cluster string) (*Lineage, store.Version, error) {
	began := time.Now()
	record, version, err := ReadLineage(ctx, r.Records, cluster)
	r.remember(cluster, record, began)
	return record, version, err
}

func (r *Reconciler) remember(cluster string, record *Lineage, began time.Time) {
	r.memory().of(cluster, func(w *clusterMemory) {
		if !began.Before(w.readAt) {
			w.read, w.readAt = record, began
		}
	})
}

// LastWritten returns when a cluster's record or one of its full backups was last written, by the store's clock.
func LastWritten(ctx context.Context, blobs store.Blobs, cluster string) (time.Time, error) {
	record, err := blobs.Blobs(ctx, storekey.Lineage(cluster))
	if err != nil || len(record) == 0 {
		return time.Time{}, err
	}

	last := record[0].Modified
	entries, err := backup.Outline(ctx, blobs, cluster)
	for _, e := range entries {
		if e.Modified.After(last) {
			last = e.Modified
		}
	}
	return last, err
}

// swap writes a record if the stored version is still was. After a conflict or any other error it reads the record back. If that has our
// nonce, the write succeeded and only the response was lost (aws-sdk-java-v2#6580).
func (r *Reconciler) swap(ctx context.Context, cluster string, record *Lineage, was store.Version) error {
	if record.IsCopyIn(r.Store) {
		return again("the lineage belongs to the store %s", record.Store)
	}
	if r.Store != "" {
		record.Store, record.Region = r.Store, r.Region
	}
	defer func() { r.remember(cluster, nil, time.Now()) }()

	record.Holder = LastWriter{Instance: r.Instance, Nonce: nonce()}
	data, err := record.encode()
	if err != nil {
		return err
	}
	_, err = r.Records.Put(ctx, storekey.Lineage(cluster), data, was)
	if err == nil {
		r.Logger.Info("lineage", "etcd", cluster, "generation", record.Generation, "state", record.State, "members", len(record.Members))
		return nil
	}
	now, _, readErr := ReadLineage(ctx, r.Records, cluster)
	switch {
	case readErr == nil && now.Holder == record.Holder:
		return nil
	case errors.Is(err, store.ErrConflict):
		return err
	}
	return again("lineage: %v", err)
}

// selfTest checks that the store honours conditional writes. It leaves its test record in place, to avoid waiting for a deletion.
func (r *Reconciler) selfTest(ctx context.Context, cluster string) error {
	switch err := store.SelfTest(ctx, r.Records, storekey.EtcdSelfTest(cluster, "conditional-writes")); {
	case errors.Is(err, store.ErrUnconditional):
		return reasons.Fail(reasons.EtcdBlocked, "use a store that honours If-None-Match, such as S3",
			fmt.Errorf("%w, so it cannot keep two masters from creating a cluster each", err))
	case err != nil:
		return again("self-test of conditional writes: %v", err)
	}
	return nil
}

func nonce() string {
	raw := make([]byte, 8)
	_, _ = rand.Read(raw) // never fails: crypto/rand aborts the process instead
	return hex.EncodeToString(raw)
}

// CreateLineage writes the first record of a cluster for an operator, or returns store.ErrConflict if one exists. It first checks that
// the store refuses to create an object twice.
func CreateLineage(ctx context.Context, records store.Records, logger *slog.Logger, cluster string, record *Lineage) error {
	r := &Reconciler{Records: records, Instance: record.Holder.Instance, Logger: logger}
	if err := r.selfTest(ctx, cluster); err != nil {
		return err
	}
	return r.swap(ctx, cluster, record, "")
}

// SwapLineage writes an operator's record if the stored version is still was, and returns store.ErrConflict otherwise. It keeps the
// holder, so that no master waits for an instance that does not exist.
func SwapLineage(ctx context.Context, records store.Records, logger *slog.Logger, cluster string, record *Lineage, was store.Version) error {
	r := &Reconciler{Records: records, Instance: record.Holder.Instance, Logger: logger}
	return r.swap(ctx, cluster, record, was)
}

// Fence returns a check that a backup taken under record is still valid: the lineage must be running, in the same generation.
func Fence(records store.Records, cluster string, record *Lineage) func(context.Context) error {
	return func(ctx context.Context) error {
		now, _, err := ReadLineage(ctx, records, cluster)
		if err != nil {
			return fmt.Errorf("lineage: %w", err)
		}
		if now.UID != record.UID || now.Generation != record.Generation || now.State != Running {
			return delta.ErrFenced
		}
		return nil
	}
}

// NewUID returns a random lineage UID.
func NewUID() string { return nonce() }
