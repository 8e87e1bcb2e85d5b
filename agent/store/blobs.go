package store

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"
)

// Blobs are large objects under the same prefix as Records: backups of etcd. They are written once, never changed.
// Methods may be called concurrently.
type Blobs interface {
	// Upload atomically creates an object from r, whose length is unknown. It returns ErrConflict if the object exists. It holds only a
	// few parts in memory. If ctx ends or the transfer stalls, Upload may return while a Read of r is still pending; the caller unblocks
	// it by closing r's source.
	Upload(ctx context.Context, key string, r io.Reader) (Blob, error)
	// Open reads length bytes from offset; length 0 means to the end. It returns ErrAbsent only if the store confirmed the absence. If the
	// object or the response is too short, Open or Read returns io.ErrUnexpectedEOF.
	Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error)
	// Blobs lists the objects under prefix, by key.
	Blobs(ctx context.Context, prefix string) ([]Blob, error)
	// Outline is like Blobs, but leaves out the keys that have the delimiter after prefix. For those it returns their distinct beginnings,
	// up to and including the delimiter. Its cost does not grow with their number.
	Outline(ctx context.Context, prefix string, delimiter byte) (blobs []Blob, groups []string, err error)
	// Trace reports whether any object, older version or delete marker exists under prefix.
	Trace(ctx context.Context, prefix string) (bool, error)
	// Remove removes an object and all its versions. It returns ErrLocked if the object cannot be removed yet.
	Remove(ctx context.Context, key string) error
	// RemoveAll removes objects whose keys begin alike, and returns how many. It stops at the first error, such as ErrLocked.
	RemoveAll(ctx context.Context, keys []string) (int, error)
}

// Store holds the records and blobs of one cluster.
type Store interface {
	Records
	Blobs
	History
	Originals
}

var (
	_ Store = (*S3)(nil)
	_ Store = (*Dir)(nil)
)

// stallTimeout is how long a transfer may make no progress.
const stallTimeout = time.Minute

// Blob is one object.
type Blob struct {
	Key      string
	Size     int64     // bytes
	Modified time.Time // by the store's clock
	Version  Version   // changes whenever the content does
	Archived bool      // see ErrArchived; a listing does not show the archive tiers of S3 Intelligent-Tiering
}

// Range is a part of an object, or all of it.
type Range struct {
	Offset  int64
	Length  int64   // bytes; 0: to the end
	Version Version // optional, from Stat, All or Blobs; the read fails with ErrConflict if the object has changed
}

// collect gathers a listing into a sorted slice, and adds the store's name to errors.
func collect(store fmt.Stringer, all iter.Seq2[Blob, error]) (blobs []Blob, err error) {
	for blob, err := range all {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", store, err)
		}
		blobs = append(blobs, blob)
	}
	slices.SortFunc(blobs, byKey)
	return blobs, nil
}

func byKey(a, b Blob) int { return strings.Compare(a.Key, b.Key) }

// collectKeys returns up to limit keys of a listing (0: all).
func collectKeys(store fmt.Stringer, all iter.Seq2[Blob, error], limit int) (keys []string, err error) {
	for blob, err := range all {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", store, err)
		}
		if keys = append(keys, blob.Key); len(keys) == limit {
			break
		}
	}
	return keys, nil
}

// checkKey rejects keys with dot elements or double slashes, which could name another object or one outside the store.
func checkKey(key string) error {
	if !fs.ValidPath(key) || key == "." {
		return fmt.Errorf("key %q: not a clean relative path", key)
	}
	return nil
}
