package restore

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Filter selects keys under a prefix.
type Filter struct {
	Prefix string
	Drops  func(value []byte) bool // nil: all of them
}

// drop deletes the keys that Drop and Filters select at one new revision, as a single client transaction would.
func (b *build) drop(ctx context.Context, tx *bbolt.Tx) error {
	if len(b.Drop)+len(b.Filters) == 0 {
		return nil
	}
	keys := tx.Bucket(schema.Key.Name())
	live, err := b.keysToDrop(ctx, keys)
	if err != nil {
		return err
	}
	b.result.Dropped = int64(len(live))
	if len(live) == 0 {
		return nil
	}
	b.result.Revision++
	for sub, key := range live {
		value, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key)})
		if err != nil {
			return err
		}
		tombstone := append(revision(b.result.Revision, int64(sub)), 't')
		if err := keys.Put(tombstone, value); err != nil {
			return err
		}
	}
	return nil
}

// keysToDrop returns the live keys that are selected, sorted. The bucket is ordered by revision, so this scans all of it, but it
// decodes only the keys, and the values that a filter asks for.
func (b *build) keysToDrop(ctx context.Context, keys *bbolt.Bucket) ([]string, error) {
	var filters []Filter
	for _, prefix := range b.Drop {
		filters = append(filters, Filter{Prefix: prefix})
	}
	filters = append(filters, b.Filters...)

	live := make(map[string]struct{})
	cursor := keys.Cursor()
	n := 0
	for rev, value := cursor.First(); rev != nil; rev, value = cursor.Next() {
		if n++; n%100_000 == 0 && ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		key, err := keyOf(value)
		if err != nil {
			return nil, fmt.Errorf("revision %x: %w", rev, err)
		}
		at := slices.IndexFunc(filters, func(f Filter) bool { return bytes.HasPrefix(key, []byte(f.Prefix)) })
		switch {
		case at < 0:
		case mvcc.IsTombstone(rev), !filters[at].selects(value):
			delete(live, string(key))
		default:
			live[string(key)] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(live)), nil
}

// selects judges a stored mvccpb.KeyValue.
func (f Filter) selects(stored []byte) bool {
	var kv mvccpb.KeyValue
	return f.Drops == nil || proto.Unmarshal(stored, &kv) != nil || f.Drops(kv.Value)
}

// keyOf returns the key of a stored mvccpb.KeyValue. etcd writes that field first, so the rest need not be unmarshalled.
func keyOf(value []byte) ([]byte, error) {
	if len(value) == 0 {
		return nil, nil // a revision that was bumped
	}
	const keyField = 1<<3 | 2 // field 1, with a length
	if value[0] == keyField {
		length, n := binary.Uvarint(value[1:])
		if n > 0 && length <= uint64(len(value)-1-n) {
			return value[1+n:][:length], nil
		}
	}
	var kv mvccpb.KeyValue
	if err := proto.Unmarshal(value, &kv); err != nil {
		return nil, corrupt("%w", err)
	}
	return kv.Key, nil
}
