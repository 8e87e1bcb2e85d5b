package objects

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"rekindle/agent/controlplane/kms"
	"rekindle/agent/plan/encryption"
)

// Stored is an object as etcd has it.
type Stored struct {
	Ref
	Key, Value []byte
	Revision   int64 // of its last change
}

// Keys decrypts objects with the caller's permissions. It asks for a key only when an object needs it, and is not safe for concurrent use.
type Keys struct {
	// KMS decrypts a data key.
	KMS func(ctx context.Context, key string, dataKey []byte) ([]byte, error)
	// Former returns the EncryptionConfiguration that the cluster has brought with it.
	Former func() (*encryption.File, error)

	answers map[string]answer // by encrypted data key
}

type answer struct {
	seed []byte
	err  error
}

// Open decrypts and decodes an object.
func (k *Keys) Open(ctx context.Context, s Stored) (*unstructured.Unstructured, error) {
	plain, err := k.decrypt(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("it is encrypted: %w", err)
	}
	return Decode(plain)
}

func (k *Keys) decrypt(ctx context.Context, s Stored) ([]byte, error) {
	if !encryption.IsEncrypted(s.Value) {
		return s.Value, nil
	}
	if encryption.ForeignProvider(s.Value) != "" {
		file, err := k.Former()
		if err != nil {
			return nil, err
		}
		return file.Decrypt(s.Key, s.Value)
	}

	if k.answers == nil {
		k.answers = map[string]answer{}
	}
	return kms.Unseal(s.Key, s.Value, func(key string, dataKey []byte) ([]byte, error) {
		a, asked := k.answers[string(dataKey)]
		if !asked {
			a.seed, a.err = k.KMS(ctx, key, dataKey)
			k.answers[string(dataKey)] = a
		}
		return a.seed, a.err
	})
}
