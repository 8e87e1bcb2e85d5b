package assets

import (
	"context"
	"errors"
	"fmt"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// maxSignature bounds a signature, in bytes.
const maxSignature = 4096

// signedKey returns the key of this manifest's first signature, whether or not the manifest is current.
func signedKey(manifest []byte) string { return storekey.SignatureOf(sha256Of(manifest)) }

// signerPrefix returns storekey.Signer for a key.
func signerPrefix(keyID uint64) string { return storekey.Signer(fmt.Sprintf("%016X", keyID)) }

// signerOf returns the ID of the key that a signature names, without verifying it.
func signerOf(signature []byte) (keyID uint64, ok bool) {
	var parsed minisign.Signature
	err := parsed.UnmarshalText(signature)
	return parsed.KeyID, err == nil
}

// findSignature returns key's signature of a manifest, without retries. A publisher writes the signature
// under the manifest's digest, then the manifest, then the signature under its well-known name. One name
// therefore always matches, even between these writes or on a mirror that copied the files at different times.
func findSignature(ctx context.Context, src Source, key minisign.PublicKey, manifest []byte, timeout time.Duration) ([]byte, error) {
	problem := "missing"
	for _, name := range []string{storekey.Signature, signedKey(manifest), signerPrefix(key.ID()) + signedKey(manifest)} {
		signature, err := getOnce(ctx, src, name, maxSignature, timeout)
		switch {
		case err == nil && minisign.Verify(key, manifest, signature):
			return signature, nil
		case err == nil:
			problem = "not made with the key that the config names, or is for another manifest"
		case errors.Is(err, store.ErrArchived):
			problem = "archived"
		case !isNotFound(err):
			return nil, err
		}
	}
	return nil, &badManifest{true, fmt.Errorf("%s: %s: signature is %s", src, storekey.Manifest, problem)}
}

// isSignedBy reports whether the source has a signature of manifest by one of the keys.
func isSignedBy(ctx context.Context, src Source, manifest []byte, keys ...minisign.PublicKey) (bool, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	for _, key := range keys {
		_, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
			return findSignature(ctx, src, key, manifest, entryTimeout)
		})
		if !IsInvalid(err) {
			return err == nil, err
		}
	}
	return false, nil
}

// IsInvalid reports whether a manifest or its signature was read, and is invalid.
func IsInvalid(err error) bool {
	_, bad := errors.AsType[*badManifest](err)
	return bad
}
