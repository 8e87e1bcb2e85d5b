package rollback

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"rekindle/agent/controlplane/kms"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/versions"
)

// checkKeys fails if the API servers could not read the Secrets of a backup. What cannot be checked is only reported.
func (c *Command) checkKeys(ctx context.Context, to backup.Entry) error {
	dataKeys, err := c.dataKeys(ctx, to)
	if err != nil {
		c.Printf("warning: the KMS keys of backup %s could not be checked: %v", to.ID, err)
		return nil
	}
	runs, err := versions.Read(ctx, c.Store)
	if err != nil {
		return err
	}

	if _, needed := dataKeys[kms.FormerKeys]; needed && runs.EncryptionConfig != "" { // otherwise the operator's own flag names them
		for instance, server := range runs.APIServers() {
			if server.EncryptionConfig == "" {
				return fmt.Errorf("its Secrets need %s, and the API server of %s lacks it: publish kubernetes.encryptionConfig again", runs.EncryptionConfig, instance)
			}
		}
	}
	delete(dataKeys, kms.FormerKeys)

	for _, key := range slices.Sorted(maps.Keys(dataKeys)) {
		for instance, server := range runs.APIServers() {
			if server.Encryption == "" {
				return fmt.Errorf("its Secrets need %s, and the API server of %s decrypts none: publish kubernetes.encryptionKeys "+
					"with that key, as docs/guides/encrypt.md says", key, instance)
			}
		}
		if c.Decrypt == nil {
			c.Printf("warning: its Secrets need %s, which this node cannot test: check that the masters may use it", key)
		} else if _, err := c.Decrypt(ctx, key, dataKeys[key]); err != nil {
			return fmt.Errorf("its Secrets cannot be read: %w; enable the key, and allow the masters kms:Decrypt on it", err)
		}
	}
	return nil
}

// dataKeys restores a snapshot into the spool directory, and returns what kms.DataKeys finds in it.
func (c *Command) dataKeys(ctx context.Context, entry backup.Entry) (_ map[string][]byte, err error) {
	scratch, err := c.Scratch("")
	if err != nil {
		return nil, err
	}
	if free, err := backup.FreeSpace(scratch); err == nil {
		if m, err := backup.ReadManifest(ctx, c.Store, entry); err == nil && free < 2*m.Size {
			return nil, fmt.Errorf("%s has too little room", scratch)
		}
	}
	dir, err := os.MkdirTemp(scratch, "rekindle-verify-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	entry.Deltas = nil // as in a rollback
	if _, err := restore.Trial(ctx, c.Store, dir, datadir.Options{}, restore.Options{Backup: entry, Log: c.Operator.Logger}); err != nil {
		return nil, err
	}
	return kms.DataKeys(datadir.Database(dir))
}
