package delta

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Replay applies a delta to a database that no server has open, in one transaction, exactly as etcd's storage layer originally wrote it.
// A database at or beyond Last is left unchanged. One between Base and Last gets only the missing revisions, since a revision identifies
// a write within a lineage. One before Base is rejected with ErrGap. To replay many deltas into a temporary file, open it with NoSync and
// sync once at the end.
func Replay(db *bbolt.DB, d *Delta) error {
	if err := d.Check(); err != nil {
		return fmt.Errorf("delta %d..%d: %w", d.Base, d.Last, err)
	}
	if err := db.Update(func(tx *bbolt.Tx) error { return replay(tx, d) }); err != nil {
		return fmt.Errorf("%s: delta %d..%d: %w", db.Path(), d.Base, d.Last, err)
	}
	return nil
}

func replay(tx *bbolt.Tx, d *Delta) error {
	present, err := Revision(tx)
	if err != nil {
		return err
	}
	if present < d.Base {
		return fmt.Errorf("the database is at revision %d: restore only that far, or find the missing deltas: %w", present, ErrGap)
	}
	if present > d.Last || present == d.Last && d.Last > d.Base {
		return nil
	}
	if err := putChanges(tx, d.Changes, present); err != nil {
		return err
	}
	return putLeases(tx, d)
}

// Revision returns the revision that etcd would start at: that of the last write or the last compaction, whichever is higher. The
// compaction is higher only in files written by older etcd versions (etcd-io/etcd#17780).
func Revision(tx *bbolt.Tx) (int64, error) {
	keys := tx.Bucket(schema.Key.Name())
	if keys == nil {
		return 0, errors.New("not an etcd database: the key bucket is missing")
	}
	present := int64(1)
	if last, _ := keys.Cursor().Last(); last != nil {
		rev, err := mainRevision(last)
		if err != nil {
			return 0, err
		}
		present = max(present, rev)
	}
	meta := tx.Bucket(schema.Meta.Name())
	if meta == nil {
		return present, nil
	}
	for _, name := range [][]byte{schema.FinishedCompactKeyName, schema.ScheduledCompactKeyName} {
		if raw := meta.Get(name); raw != nil {
			rev, err := mainRevision(raw)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", name, err)
			}
			present = max(present, rev)
		}
	}
	return present, nil
}

const (
	revisionSize = 8 + 1 + 8
	tombstone    = 't'
)

func mainRevision(raw []byte) (int64, error) {
	if len(raw) != revisionSize && len(raw) != revisionSize+1 || raw[8] != '_' || raw[0]&0x80 != 0 {
		return 0, fmt.Errorf("%x is not a revision: the file is damaged, use another backup", raw)
	}
	return int64(binary.BigEndian.Uint64(raw)), nil
}

// appendRevision appends a change's key in the key bucket: main revision, sub revision, and a tombstone marker for deletions.
func appendRevision(to []byte, main, sub int64, deleted bool) []byte {
	to = binary.BigEndian.AppendUint64(to, uint64(main))
	to = append(to, '_')
	to = binary.BigEndian.AppendUint64(to, uint64(sub))
	if deleted {
		to = append(to, tombstone)
	}
	return to
}

func putChanges(tx *bbolt.Tx, all []*mvccpb.Event, present int64) error {
	keys := tx.Bucket(schema.Key.Name())
	keys.FillPercent = 0.9 // as in etcd: the bucket is append-only
	at, sub := int64(0), int64(0)
	var scratch []byte
	for i := range all {
		kv := all[i].Kv
		if kv.ModRevision <= present {
			continue
		}
		if kv.ModRevision != at {
			at, sub = kv.ModRevision, 0
		}
		deleted := all[i].Type == mvccpb.Event_DELETE
		if deleted {
			kv = &mvccpb.KeyValue{Key: kv.Key} // watch events carry the revision, but stored tombstones do not
		}
		raw, err := proto.Marshal(kv)
		if err != nil {
			return fmt.Errorf("key %q: %w", kv.Key, err)
		}
		scratch = appendRevision(scratch[:0], at, sub, deleted)
		if err := keys.Put(scratch, raw); err != nil {
			return fmt.Errorf("key %q: %w", kv.Key, err)
		}
		sub++
	}
	return nil
}

func putLeases(tx *bbolt.Tx, d *Delta) error {
	bucket, err := tx.CreateBucketIfNotExists(schema.Lease.Name())
	if err != nil {
		return fmt.Errorf("leases: %w", err)
	}
	alive := make(map[string]bool, len(d.Leases))
	for _, l := range d.Leases {
		key := binary.BigEndian.AppendUint64(nil, uint64(l.ID))
		alive[string(key)] = true
		raw, err := proto.Marshal(leaseProto(l))
		if err != nil {
			return fmt.Errorf("lease %x: %w", l.ID, err)
		}
		if bytes.Equal(bucket.Get(key), raw) {
			continue
		}
		if err := bucket.Put(key, raw); err != nil {
			return fmt.Errorf("lease %x: %w", l.ID, err)
		}
	}
	if !d.Settled {
		return nil
	}
	return dropLeases(bucket, alive)
}

// leaseProto converts a lease to etcd's storage format, where a RemainingTTL of zero means the full TTL.
func leaseProto(l Lease) *leasepb.Lease {
	stored := &leasepb.Lease{ID: l.ID, TTL: l.TTL}
	if l.Remaining < l.TTL {
		stored.RemainingTTL = max(1, l.Remaining)
	}
	return stored
}

func dropLeases(bucket *bbolt.Bucket, alive map[string]bool) error {
	var gone [][]byte
	err := bucket.ForEach(func(key, _ []byte) error {
		if !alive[string(key)] {
			gone = append(gone, bytes.Clone(key))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("leases: %w", err)
	}
	for _, key := range gone {
		if err := bucket.Delete(key); err != nil {
			return fmt.Errorf("lease %x: %w", key, err)
		}
	}
	return nil
}
