package assets

import (
	"context"
	"fmt"
	"strings"

	"aead.dev/minisign"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Inventory is what publishers have put below objects/.
type Inventory struct {
	Objects   map[string]store.Blob // by digest
	Manifests map[string]store.Blob // by ID
}

// ReadInventory lists a store's objects and manifests. It leaves out signatures, and every name that it does not know.
func ReadInventory(ctx context.Context, src Source) (Inventory, error) {
	found := Inventory{Objects: map[string]store.Blob{}, Manifests: map[string]store.Blob{}}
	for blob, err := range src.All(ctx, storekey.Objects) {
		if err != nil {
			return Inventory{}, fmt.Errorf("%s: %w", src, err)
		}

		name, isManifest := strings.CutSuffix(strings.TrimPrefix(blob.Key, storekey.Objects), ".json")
		switch {
		case !IsDigest(name):
		case isManifest:
			found.Manifests[name] = blob
		default:
			found.Objects[name] = blob
		}
	}
	return found, nil
}

// ManifestKey is where a store has its newest manifest.
const ManifestKey = storekey.Manifest

// ObjectKey returns where a store has the object with a digest.
func ObjectKey(digest string) string { return storekey.Object(digest) }

// IsSigned reports whether a node with this public key finds its signature of the publication id.
func IsSigned(ctx context.Context, src Source, id, publicKey string) (bool, error) {
	var key minisign.PublicKey
	if err := key.UnmarshalText([]byte(publicKey)); err != nil {
		return false, fmt.Errorf("assets.publicKey: %w", err)
	}
	_, manifest, err := readPublication(ctx, src, id)
	if err != nil {
		return false, err
	}
	return isSignedBy(ctx, src, manifest, key)
}
