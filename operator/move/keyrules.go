package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"

	"rekindle/agent/etcd"
	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/admin"
)

// CheckEncryptionConfig allows a correction of the stored file only while the old masters alone have the cluster. An imported
// snapshot was checked against that file, so it may then only gain keys. Later, masters encrypt with it.
func CheckEncryptionConfig(ctx context.Context, records store.Records, file []byte) error {
	if file == nil {
		return nil
	}
	stored, _, err := records.Get(ctx, storekey.EncryptionConfig)
	if errors.Is(err, store.ErrAbsent) || err == nil && bytes.Equal(stored, file) {
		return nil
	}

	record, _, errRecord := etcd.ReadLineage(ctx, records, "main")
	isBack := errRecord == nil && record.Move == etcd.Returned && !slices.ContainsFunc(record.Members, etcd.Member.IsOurs)
	switch {
	case err != nil:
		return err
	case errors.Is(errRecord, store.ErrAbsent), record.IsUnclaimed(), isBack:
		return nil
	case errRecord != nil:
		return errRecord
	case record.Move == etcd.Importing, record.Move == etcd.Imported:
		return checkKeysStay(stored, file)
	}
	return fmt.Errorf("the store has another %s, whose keys Secrets may need: edit that object instead, and keep its keys", storekey.EncryptionConfig)
}

func checkKeysStay(stored, file []byte) error {
	was, errWas := encryption.Parse(stored)
	now, errNow := encryption.Parse(file)
	if err := errors.Join(errWas, errNow); err != nil {
		return fmt.Errorf("%s: %w", storekey.EncryptionConfig, err)
	}

	if !now.Keeps(was) {
		return fmt.Errorf("the imported snapshot may need the keys in the store's %s: add its providers to the new file", storekey.EncryptionConfig)
	}
	return nil
}

// AwaitCluster keeps masters from creating a cluster that the old kubelets would trust. It comes first, so that no master finds the
// authority without it.
func AwaitCluster(ctx context.Context, to store.Store, logger *slog.Logger, found []pki.Import, newCluster bool) (waits bool, err error) {
	if !slices.ContainsFunc(found, func(i pki.Import) bool { return i.Name == pki.Kubernetes }) {
		return false, nil
	}
	if !newCluster {
		return etcd.Await(ctx, to, "main")
	}

	awaited, err := etcd.IsAwaited(ctx, to, "main")
	if awaited {
		err = etcd.BeginEmpty(ctx, to, logger, "main")
	}
	return false, err
}

// AgainstRotating objects during a move. Rotating needs no access to the lineage, so one that cannot
// be read only causes a warning.
func AgainstRotating(ctx context.Context, records store.Records, warnings io.Writer) []admin.Objection {
	record, _, err := etcd.ReadLineage(ctx, records, "main")
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		fmt.Fprintf(warnings, "warning: make sure that no move is under way, since the lineage cannot be read: %v\n", err)
	}
	isMoving := record != nil && (record.HasForeign() || record.Move != "")
	if !isMoving {
		return nil
	}
	return []admin.Objection{{
		Why:    "the old nodes of a move never learn of a new generation, and would refuse all that it signs",
		Remedy: "rotate once `rekindle move status` says done",
	}}
}
