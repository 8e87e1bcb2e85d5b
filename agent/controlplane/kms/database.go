package kms

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
	"k8s.io/kms/pkg/service"

	"rekindle/agent/plan/encryption"
)

// FormerKeys stands for the keys that a cluster has brought with it.
const FormerKeys = "kubernetes.encryptionConfig"

// DataKeys returns, for each KMS key that a current Secret in a stopped etcd's database needs, one data key that it encrypts. Objects
// that need kubernetes.encryptionConfig give an entry for FormerKeys.
func DataKeys(path string) (byKey map[string][]byte, err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: 10 * time.Second})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()

	type sealed struct{ key, dataKey string }
	current := map[string]sealed{}
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket(schema.Key.Name()).ForEach(func(_, stored []byte) error { // by revision; a deletion has no value
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(stored, &kv); err != nil {
				return err
			}
			delete(current, string(kv.Key))
			if object, ok := bytes.CutPrefix(kv.Value, []byte(kmsPrefix)); ok {
				current[string(kv.Key)] = sealed{keyOf(kv.Value), string(field(object, fieldDataKey))}
			} else if encryption.ForeignProvider(kv.Value) != "" {
				current[string(kv.Key)] = sealed{key: FormerKeys}
			}
			return nil
		})
	})

	byKey = map[string][]byte{}
	for _, secret := range current {
		byKey[secret.key] = []byte(secret.dataKey)
	}
	return byKey, err
}

// DataKey has KMS decrypt a data key.
func (p *Plugin) DataKey(ctx context.Context, key string, sealed []byte) ([]byte, error) {
	return p.Decrypt(ctx, "", &service.DecryptRequest{Ciphertext: sealed, KeyID: key})
}
