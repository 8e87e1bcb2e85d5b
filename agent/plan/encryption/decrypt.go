package encryption

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"fmt"

	"golang.org/x/crypto/nacl/secretbox"

	"rekindle/internal/stored"
)

// IsEncrypted reports whether an API server has encrypted a value in etcd.
func IsEncrypted(value []byte) bool { return bytes.HasPrefix(value, []byte(prefix)) }

// Decrypt returns the object in an encrypted value, given its key in etcd. It cannot ask another tool's KMS provider.
func (f *File) Decrypt(key, value []byte) ([]byte, error) {
	kind, name, sealed := split(value)
	for _, r := range f.readers() {
		if r.kind != kind || r.name != name {
			continue
		}
		if plain := unseal(kind, []byte(r.secret), key, sealed); plain != nil {
			return plain, nil
		}
	}
	return nil, fmt.Errorf("the EncryptionConfiguration has no key that opens %s:%s", kind, name)
}

// unseal returns nil unless the secret decrypts the value.
func unseal(kind string, secret, key, sealed []byte) []byte {
	switch kind {
	case "secretbox":
		return unsealBox(secret, sealed)
	case "aescbc":
		return unsealCBC(secret, sealed)
	case "aesgcm":
		return UnsealGCM(secret, key, sealed)
	}
	return nil
}

func unsealBox(secret, sealed []byte) []byte {
	const nonce = 24
	if len(secret) != 32 || len(sealed) < nonce {
		return nil
	}
	plain, _ := secretbox.Open(nil, sealed[nonce:], (*[nonce]byte)(sealed), (*[32]byte)(secret))
	return plain
}

// unsealCBC has no checksum to go by, but an object begins with a magic number, or is JSON.
func unsealCBC(secret, sealed []byte) []byte {
	block, err := aes.NewCipher(secret)
	if err != nil || len(sealed) < 2*aes.BlockSize || len(sealed)%aes.BlockSize != 0 {
		return nil
	}
	plain := make([]byte, len(sealed)-aes.BlockSize)
	cipher.NewCBCDecrypter(block, sealed[:aes.BlockSize]).CryptBlocks(plain, sealed[aes.BlockSize:])

	padding := min(int(plain[len(plain)-1]), aes.BlockSize)
	for _, begin := range []string{"k8s\x00", stored.Frame, `{"kind"`, `{"apiVersion"`} {
		if bytes.HasPrefix(plain, []byte(begin)) {
			return plain[:len(plain)-padding]
		}
	}
	return nil
}

// UnsealGCM decrypts a nonce and a ciphertext that are bound to a key in etcd. It returns nil if the secret does not fit.
func UnsealGCM(secret, key, sealed []byte) []byte {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil
	}
	plain, _ := gcm.Open(nil, nil, sealed, key)
	return plain
}
