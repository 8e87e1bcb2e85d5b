package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/human"
)

// entryTimeout limits one attempt to read a manifest or another small object outside a Store. More
// suits a slow link; less retries a stalled request sooner.
const entryTimeout = 30 * time.Second

// Entry is one publication in a store's history.
type Entry struct {
	Publication
	Previous string   `json:"previous,omitempty"` // ID of the publication that this one replaced
	Repeats  string   `json:"repeats,omitempty"`  // ID of the publication that Republish repeated
	Origin   Origin   `json:"-"`
	Objects  []Object `json:"-"`
	Bundled  bool     `json:"-"` // it has come in a bundle
}

// ReadEntry reads the publication with this ID, or the newest if id is "". It checks the digest, but
// not the signature. The error wraps store.ErrAbsent if there is no such publication. Temporary
// failures are retried until ctx ends, or for callTimeout if ctx has no deadline.
func ReadEntry(ctx context.Context, src Source, id string) (Entry, error) {
	m, data, err := readPublication(ctx, src, id)
	if err != nil {
		return Entry{}, err
	}
	return Entry{
		Publication: identify(m, data, nil, nil),
		Previous:    m.label.previous,
		Repeats:     m.label.repeats,
		Origin:      m.label.origin,
		Objects:     m.Objects,
		Bundled:     m.label.bundled,
	}, nil
}

// readPublication is ReadEntry for callers that need the manifest and its bytes.
func readPublication(ctx context.Context, src Source, id string) (*Manifest, []byte, error) {
	if id != "" && !IsDigest(id) {
		return nil, nil, fmt.Errorf("publication %q: %w; an ID is 64 lower-case hex digits", id, store.ErrAbsent)
	}
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()

	data, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
		return getManifest(ctx, src, id, entryTimeout)
	})
	if errors.Is(err, store.ErrNoStore) {
		err = fmt.Errorf("%w: %w", store.ErrAbsent, err)
	}
	if err != nil {
		return nil, nil, err
	}

	m, err := ParseManifest(data)
	if err != nil {
		return nil, nil, &badManifest{err: fmt.Errorf("%s: %w", src, err)}
	}
	return m, data, readPrevious(ctx, src, m, sha256Of(data))
}

// readPrevious completes the label of a bundle's publication. The history ends there if the record cannot ever be read.
func readPrevious(ctx context.Context, src Source, m *Manifest, id string) error {
	if !m.label.bundled {
		return nil
	}

	previous, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
		return getOnce(ctx, src, storekey.Previous(id), maxSignature, entryTimeout)
	})
	if IsDigest(string(previous)) {
		m.label.previous = string(previous)
	}
	if isPermanent(err) {
		return nil
	}
	return err
}

// getManifest reads the manifest with this ID, or the newest if id is "", without retries.
func getManifest(ctx context.Context, src Source, id string, timeout time.Duration) ([]byte, error) {
	if id == "" {
		return getOnce(ctx, src, storekey.Manifest, maxManifest, timeout)
	}

	data, err := getOnce(ctx, src, storekey.Publication(id), maxManifest, timeout)
	if err == nil && sha256Of(data) != id {
		err = &badManifest{err: fmt.Errorf("%s: %s: sha256 mismatch", src, storekey.Publication(id))}
	}
	if err == nil || isTemporary(err) {
		return data, err
	}

	// An early `publish` wrote only manifest.json, and a mirror may have copied nothing else.
	newest, errNewest := getOnce(ctx, src, storekey.Manifest, maxManifest, timeout)
	switch {
	case errNewest == nil && sha256Of(newest) == id:
		return newest, nil
	case errNewest != nil && isTemporary(errNewest):
		return nil, errNewest
	}
	return nil, err
}

// Cluster returns the publication's cluster.yaml, or nil if it has none.
func (e Entry) Cluster(ctx context.Context, target Target) ([]byte, error) {
	return storedCluster(ctx, target, &Manifest{Objects: e.Objects})
}

// Published returns when the publication reached the store, and who put it there. For a bundle, its Time and its Origin are those of its making.
func (e Entry) Published(ctx context.Context, src Source) (at time.Time, by string, err error) {
	if !e.Bundled {
		return e.Time, e.Origin.Author, nil
	}

	text, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
		return getOnce(ctx, src, storekey.Arrival(e.ID), maxSignature, entryTimeout)
	})
	if err != nil && !isNotFound(err) {
		return time.Time{}, "", err
	}
	date, by, _ := strings.Cut(string(text), " ")
	at, _ = time.Parse(time.RFC3339, date) // 0.2.0 has written none
	return cmp.Or(at, e.Time), human.OneLine(by), nil
}
