package assets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"aead.dev/minisign"

	"rekindle/agent/store"
)

// signingKey is a signing key: a secret one, or the signatures that a bundle has brought.
type signingKey struct {
	minisign.PublicKey
	sign func(manifest []byte) []byte
}

// keys returns the signing keys, Key first.
func (o PublishOptions) keys() (all []signingKey) {
	if o.Key == nil {
		return o.carried
	}
	for _, key := range append([]*minisign.PrivateKey{o.Key}, o.MoreKeys...) {
		all = append(all, signingKey{key.Public().(minisign.PublicKey), func(manifest []byte) []byte { return minisign.Sign(*key, manifest) }})
	}
	return all
}

func (o PublishOptions) publicKeys() (all []minisign.PublicKey) {
	for _, key := range o.keys() {
		all = append(all, key.PublicKey)
	}
	return all
}

// writeSignatures stores each key's signature of a manifest. It returns the one for the well-known name, or
// nil without keys. That is a later signature if there is one, so that keyWarnings sees both keys.
func writeSignatures(ctx context.Context, options PublishOptions, manifest []byte, before targetState) ([]byte, error) {
	var shown []byte
	for _, key := range options.keys() {
		signature, first, err := writeSignature(ctx, options.Target, key, manifest)
		if err != nil {
			return nil, err
		}
		if shown == nil || !first {
			shown = signature
		}
		if !first {
			before.signature = nil // it gives way
		}
	}

	other, signed := signerOf(before.signature)
	if !signed || !bytes.Equal(before.manifest, manifest) {
		return shown, nil
	}
	later, err := getRecord(ctx, options.Target, signerPrefix(other)+signedKey(manifest))
	if len(later) > 0 {
		return later, err
	}
	return shown, err
}

// writeSignature stores key's signature of a manifest, unless the store has it. first says that no other key
// has signed before.
func writeSignature(ctx context.Context, target Target, key signingKey, manifest []byte) (signature []byte, first bool, err error) {
	sign := func(now []byte) ([]byte, error) {
		signature = now
		if minisign.Verify(key.PublicKey, manifest, now) {
			return nil, nil
		}
		signature = key.sign(manifest)
		return signature, nil
	}

	err = store.Change(ctx, overArchives{target}, signedKey(manifest), func(now []byte) ([]byte, error) {
		signer, signed := signerOf(now)
		archived := now != nil && len(now) == 0 // it may be any key's
		first = !archived && (!signed || signer == key.ID())
		if !first {
			return nil, nil
		}
		return sign(now)
	})
	if err != nil || first {
		return signature, first, err
	}

	err = store.Change(ctx, overArchives{target}, signerPrefix(key.ID())+signedKey(manifest), sign)
	return signature, false, err
}

// carrySignatures prepares the earlier publications for a new one, and returns warnings about nodes that the
// keys leave out.
func carrySignatures(ctx context.Context, options PublishOptions, before targetState) (warnings []string, err error) {
	if len(options.keys()) == 0 || before.parsed == nil {
		return nil, nil
	}
	first, err := saveSignature(ctx, options.Target, before)
	if err != nil {
		return nil, err
	}

	warnings = keyWarnings(options, first, before.signature)
	if len(options.MoreKeys) == 0 {
		return warnings, nil
	}
	ids := append([]string{before.publication.ID}, options.Bootable...)
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		if err := countersign(ctx, options, id); err != nil {
			return nil, fmt.Errorf("publication %.12s: %w", id, err)
		}
	}
	return warnings, nil
}

// saveSignature returns the first signature of the store's manifest. If that has only its well-known name,
// as after `minisign -S`, it gets its lasting one too.
func saveSignature(ctx context.Context, target Target, before targetState) (first []byte, err error) {
	err = store.Change(ctx, overArchives{target}, signedKey(before.manifest), func(now []byte) ([]byte, error) {
		first = now
		if now != nil || len(before.signature) == 0 {
			return nil, nil
		}
		first = before.signature
		return first, nil
	})
	return first, err
}

// keyWarnings compares the given keys with two signatures of the store's manifest.
func keyWarnings(options PublishOptions, first, wellKnown []byte) (warnings []string) {
	for _, signature := range slices.CompactFunc([][]byte{first, wellKnown}, bytes.Equal) {
		signer, signed := signerOf(signature)
		given := slices.ContainsFunc(options.keys(), func(key signingKey) bool { return key.ID() == signer })
		if signed && !given {
			warnings = append(warnings, fmt.Sprintf("the store was signed with key %016X, which you did not give: "+
				"while any node or launch template has that key, publish with --sign OLD --sign NEW", signer))
		}
	}
	return warnings
}

// countersign gives a publication the signatures of all keys, if one of them has signed it. Anybody who can
// write to the store could have put another one there.
func countersign(ctx context.Context, options PublishOptions, id string) error {
	_, manifest, err := readPublication(ctx, options.Target, id)
	if isNotFound(err) || IsInvalid(err) || errors.Is(err, store.ErrArchived) {
		return nil // no new node can boot it, with any key
	}
	if err != nil {
		return err
	}

	trusted, err := isSignedBy(ctx, options.Target, manifest, options.publicKeys()...)
	if err != nil || !trusted {
		return err
	}
	_, err = writeSignatures(ctx, options, manifest, targetState{})
	return err
}
