package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"time"

	"github.com/zeebo/blake3"

	"rekindle/agent/store"
)

// StoreDerived uploads a database that was made from the backup m and later writes, and reads it back. The result is a backup of the
// same generation, which masters of every release restore.
func StoreDerived(ctx context.Context, to store.Store, path string, m Manifest) (Entry, error) {
	var found contents
	if err := view(path, os.OpenFile, found.read); err != nil {
		return Entry{}, err
	}
	file, err := os.Open(path)
	if err != nil {
		return Entry{}, err
	}
	defer file.Close()
	s, err := spoolOf(file)
	if err != nil {
		return Entry{}, err
	}

	// It needs no fence, because it has only writes that the store had before.
	o := Options{Blobs: to, Records: to, Cluster: m.Cluster, Reason: PointInTime, Fence: func(context.Context) error { return nil }}
	o.setDefaults()
	m.Taken, m.Size, m.SHA256, m.Stored = o.now().UTC().Truncate(time.Second), s.size, s.sha256, 0
	m.Revision, m.CompactRevision, m.Keys = found.revision, found.compact, found.keys
	return (&Taker{o}).store(ctx, s, &m)
}

// spoolOf computes the digests of a database file.
func spoolOf(file *os.File) (*spool, error) {
	s, sums := &spool{File: file}, &digests{whole: sha256.New(), chunk: blake3.New()}
	buffer := make([]byte, spoolBuffer)
	for {
		n, err := file.Read(buffer)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		sums.hash(buffer[:n])
		s.size += int64(n)
	}

	whole, _ := sums.finish()
	s.sha256, s.blake3 = hex.EncodeToString(whole), sums.chunks
	return s, nil
}
