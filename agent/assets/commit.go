package assets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// draft is the content of a publication whose objects are in the store.
type draft struct {
	objects []Object
	cluster []byte // cluster.yaml; nil if it is not among the objects
	repeats string // for Republish: the ID of the repeated publication
	by      string // see label

	// upload sends the objects that the store lacks. It is nil if only the store has them.
	upload func(context.Context) error
}

// targetState is the state of the store before publishing. The commit fails if the manifest or
// cluster.yaml that it replaces has changed.
type targetState struct {
	manifest, signature, cluster []byte // nil if absent

	parsed      *Manifest // nil if the manifest is absent or malformed
	publication Publication
	pruneLock   store.LockState
}

// ErrUnsigned means that a publication lacks the signature that its store has.
var ErrUnsigned = errors.New("the store is signed, and nodes that know its key would refuse an unsigned manifest")

// readTargetState reads the store's state. It refuses a signed store if options has no key.
func readTargetState(ctx context.Context, options PublishOptions) (state targetState, err error) {
	state.pruneLock, err = readPruneLock(ctx, options.Target)
	if err != nil {
		return state, err
	}
	for key, data := range map[string]*[]byte{storekey.Manifest: &state.manifest, storekey.Cluster: &state.cluster, storekey.Signature: &state.signature} {
		*data, err = getRecord(ctx, options.Target, key)
		if err != nil {
			return state, err
		}
	}
	if state.signature != nil && len(options.keys()) == 0 {
		return state, fmt.Errorf("%w: give --sign KEY, or delete %s first", ErrUnsigned, storekey.Signature)
	}

	// A malformed manifest is not an error here, because publishing repairs it.
	if m, err := ParseManifest(state.manifest); err == nil {
		state.parsed = m
		state.publication = identify(m, state.manifest, state.signature, options.publicKey())
		return state, readPrevious(ctx, options.Target, m, state.publication.ID)
	}
	return state, nil
}

// getRecord reads a small object, with retries. It returns nil if the object is absent, and no bytes if it is archived.
func getRecord(ctx context.Context, target Target, key string) ([]byte, error) {
	data, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
		data, _, err := overArchives{target}.Get(ctx, key)
		return data, err
	})
	if isNotFound(err) {
		return nil, nil
	}
	return data, err
}

// has reports whether the store's manifest lists exactly these objects.
func (t targetState) has(objects []Object) bool {
	return t.parsed != nil && slices.EqualFunc(t.parsed.Objects, objects, func(a, b Object) bool {
		return a.Path == b.Path && a.Size == b.Size && a.SHA256 == b.SHA256 && slices.Equal(a.Chunks, b.Chunks)
	})
}

// commit makes d the store's newest publication, and records the outcome in result.
func commit(ctx context.Context, options PublishOptions, d draft, before targetState, result *Result) error {
	data, err := manifestFor(d, before, options)
	if err != nil {
		return err
	}
	warnings, err := carrySignatures(ctx, options, before)
	if err != nil {
		return fmt.Errorf("signature: %w", err)
	}
	options.warn(warnings...)

	err = write(ctx, options, data, d, before, result)
	if !errors.Is(err, store.ErrConflict) {
		return err
	}

	// Two publishers of the same objects do not conflict, although their manifests differ in the time.
	// The second one completes the publication of the first.
	now, errNow := readTargetState(ctx, options)
	overtaken := errNow == nil && !bytes.Equal(now.manifest, before.manifest) && !bytes.Equal(now.manifest, data)
	serialTooLow := d.repeats != "" && now.publication.Serial < result.Publication.Serial
	if !overtaken || !now.has(d.objects) || serialTooLow {
		return err
	}
	now.cluster = before.cluster // an edit of cluster.yaml in the meantime is still a conflict
	err = write(ctx, options, now.manifest, d, now, result)
	result.Unchanged = false
	return err
}

// manifestFor returns the manifest that publishes d: the store's own if nothing changes, and otherwise
// one with the next serial.
func manifestFor(d draft, before targetState, options PublishOptions) ([]byte, error) {
	if d.repeats == "" && before.has(d.objects) {
		return before.manifest, nil
	}

	next, err := newLabel(before.publication, options.After, d.repeats, d.by, options.Origin)
	if err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	m := &Manifest{Version: manifestVersion, Objects: d.objects, label: next}
	return m.Encode()
}

// write replaces the manifest with data. It first writes the signature under the manifest's digest, so
// no reader sees a manifest without one. The signature's well-known name is written afterwards, for
// humans and `minisign -V`. See findSignature.
func write(ctx context.Context, options PublishOptions, data []byte, d draft, before targetState, result *Result) error {
	target, cluster := options.Target, d.cluster
	m, err := ParseManifest(data)
	if err != nil {
		return err
	}

	signature, err := writeSignatures(ctx, options, data, before)
	if err != nil {
		return fmt.Errorf("signature: %w", err)
	}
	sameManifest := bytes.Equal(before.manifest, data)
	sameSignature := bytes.Equal(before.signature, signature)
	sameCluster := cluster == nil || (before.cluster != nil && bytes.Equal(before.cluster, cluster))
	result.Publication = identify(m, data, signature, options.publicKey())
	result.Manifest, result.Signed = result.Publication.ID, signature != nil
	result.Unchanged = sameManifest && sameSignature && sameCluster

	if err := writeByID(ctx, target, before.manifest, data); err != nil {
		return err
	}
	if !sameManifest {
		if err := outlastPrune(ctx, options, d, before.pruneLock); err != nil {
			return err
		}
		if err := replace(ctx, target, storekey.Manifest, data, ifUnchanged(before.manifest)); err != nil {
			return err
		}
	}
	if !sameSignature {
		if err := replace(ctx, target, storekey.Signature, signature, always); err != nil {
			return fmt.Errorf("publication %s %w, but its signature is not: publish again: %w", result.Publication, ErrIsOut, err)
		}
	}
	if sameCluster { // this also keeps a cluster.yaml that was written to the store directly
		return nil
	}
	if err := replace(ctx, target, storekey.Cluster, cluster, ifUnchanged(before.cluster)); err != nil {
		return fmt.Errorf("publication %s %w, and nodes follow it, but the store's copy of its settings is not: %w", result.Publication, ErrIsOut, err)
	}
	return nil
}

// ErrIsOut is in the error of a publication that failed after its manifest was replaced.
var ErrIsOut = errors.New("is out")

// writeByID stores manifests under their IDs, for nodes that open an earlier publication.
func writeByID(ctx context.Context, target Target, manifests ...[]byte) error {
	for _, manifest := range slices.CompactFunc(manifests, bytes.Equal) {
		if len(manifest) == 0 {
			continue
		}
		if err := replace(ctx, target, storekey.Publication(sha256Of(manifest)), manifest, always); err != nil {
			return fmt.Errorf("manifest: %w", err)
		}
	}
	return nil
}

// replace writes data to key if allowed accepts the current content (nil if absent), and returns store.ErrConflict otherwise. It skips the
// write if the content is unchanged.
func replace(ctx context.Context, target Target, key string, data []byte, allowed func(now []byte) bool) error {
	return store.Change(ctx, overArchives{target}, key, func(now []byte) ([]byte, error) {
		switch {
		case now != nil && bytes.Equal(now, data):
			return nil, nil
		case !allowed(now):
			return nil, fmt.Errorf("%s: %w", key, store.ErrConflict)
		}
		return data, nil
	})
}

func always([]byte) bool { return true }

func ifUnchanged(before []byte) func([]byte) bool {
	return func(now []byte) bool { return bytes.Equal(now, before) }
}
