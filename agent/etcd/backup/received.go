package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/boltpages"
	"rekindle/internal/stall"
)

// Received is a snapshot from outside that has been checked, and waits in a temporary file. It must be closed.
type Received struct {
	Version  string // of its etcd cluster: "3.6.0"
	Revision int64
	Size     int64 // bytes of the database

	spool *spool
	found contents
}

// Receive copies a snapshot as `etcdctl snapshot save` writes it into dir, and checks its checksum and its pages. It calls visit with
// every revision of every key; the value is valid only during the call.
func Receive(ctx context.Context, dir string, open func(context.Context) (io.ReadCloser, error), visit func(key, value []byte)) (*Received, error) {
	file, err := os.CreateTemp(dir, "rekindle-import-*.db")
	if err != nil {
		return nil, err
	}

	r := &Received{spool: &spool{File: file}}
	err = r.receive(ctx, dir, open)
	if err == nil {
		err = r.inspect(visit)
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// importReserve is how many bytes stay free on the disk that holds the temporary file.
const importReserve = 64 << 20

func (r *Received) receive(ctx context.Context, dir string, open func(context.Context) (io.ReadCloser, error)) error {
	ctx, watch := stall.Start(ctx, stallLimit, errors.New("the source stopped sending"))
	defer watch.Stop()
	stream, err := open(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()

	s := r.spool
	err = s.fill(ctx, stream, unlimited, watch, func() error {
		if s.size > maxChunks*ChunkSize {
			return fmt.Errorf("it is larger than %d GiB, which no etcd supports", maxChunks*ChunkSize>>30)
		}
		if free, err := FreeSpace(dir); err == nil && free < importReserve {
			return fmt.Errorf("%s is full: give --scratch a directory with room for the whole database", dir)
		}
		return context.Cause(ctx)
	})
	switch {
	case errors.Is(err, errNoChecksum) && s.size%512 == 0:
		return errors.New("it ends without etcd's checksum, so it is truncated, or a copy of member/snap/db: take one with `etcdctl snapshot save`")
	case errors.Is(err, errNoChecksum), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("it is truncated after %d bytes: copy it again, or take another", s.size)
	case errors.Is(err, errChecksum):
		return errors.New("it is damaged, for it does not match etcd's checksum: copy it again, or take another")
	case err != nil:
		return err
	}
	r.Size = s.size
	return s.Truncate(s.size)
}

func (r *Received) inspect(visit func(key, value []byte)) error {
	if err := boltpages.Check(r.spool.File); err != nil {
		return fmt.Errorf("its database is damaged: %w: take a snapshot of another member", err)
	}

	return view(r.spool.Name(), os.OpenFile, func(tx *bolt.Tx) error {
		if err := r.found.read(tx); err != nil {
			return err
		}
		r.Revision, r.Version = r.found.revision, r.found.storage
		if cluster := tx.Bucket(schema.Cluster.Name()); cluster != nil && r.Version == "" {
			r.Version = string(cluster.Get(schema.ClusterClusterVersionKeyName))
		}

		return tx.Bucket(schema.Key.Name()).ForEach(func(_, stored []byte) error {
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(stored, &kv); err != nil {
				return err
			}
			visit(kv.Key, kv.Value)
			return nil
		})
	})
}

// Store uploads the snapshot as a backup, and reads it back. It ignores o.Etcd and o.SpoolDir.
func (r *Received) Store(ctx context.Context, o Options) (Entry, error) {
	o.setDefaults()
	m := Manifest{
		Version: ManifestVersion, Cluster: o.Cluster, UID: o.UID, Generation: o.Generation, Member: o.Member,
		Taken: o.now().UTC().Truncate(time.Second), Members: max(1, r.found.voters), EtcdVersion: r.Version, StorageVersion: r.found.storage,
		Revision: r.Revision, CompactRevision: r.found.compact, Keys: r.found.keys, Size: r.Size, SHA256: r.spool.sha256,
	}
	return (&Taker{o}).store(ctx, r.spool, &m)
}

// Close removes the temporary file.
func (r *Received) Close() error { return errors.Join(r.spool.Close(), os.Remove(r.spool.Name())) }

// HeaderSize is how many bytes IsSnapshot needs.
const HeaderSize = 20

// IsSnapshot reports whether data begins like a bbolt database, which has its magic number after a page header.
func IsSnapshot(header []byte) bool {
	magic := []byte{0xED, 0xDA, 0x0C, 0xED}
	return len(header) >= HeaderSize && bytes.Equal(header[16:HeaderSize], magic)
}
