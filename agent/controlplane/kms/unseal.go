package kms

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"

	"rekindle/agent/plan/encryption"
)

// Unseal returns the object in a value that an API server has encrypted with this plugin, given its key in etcd. open decrypts the data
// key. Since Kubernetes 1.29 that is a seed, from which each object's key is derived (apiserver, aes_extended_nonce.go).
func Unseal(key, value []byte, open func(kmsKey string, dataKey []byte) ([]byte, error)) ([]byte, error) {
	const infoSize, keySize = 32, 32
	object := bytes.TrimPrefix(value, []byte(kmsPrefix))
	sealed := field(object, fieldData)
	if len(sealed) < infoSize {
		return nil, errors.New("its encrypted data is truncated")
	}

	seed, err := open(keyOf(value), field(object, fieldDataKey))
	if err != nil {
		return nil, err
	}
	secret, err := hkdf.Expand(sha256.New, seed, string(sealed[:infoSize]), keySize)
	if err != nil {
		return nil, err
	}

	plain := encryption.UnsealGCM(secret, key, sealed[infoSize:])
	if plain == nil {
		return nil, errors.New("its data key does not decrypt it")
	}
	return plain, nil
}
