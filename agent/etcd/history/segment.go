package history

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
)

const (
	// blockSize is how many bytes of keys and values a block takes. More compresses better, and costs whoever reads one value.
	blockSize = 1 << 20
	// A segment ends at segmentSize stored bytes or segmentEvents writes. More makes fewer objects, and costs the leader's memory.
	segmentSize   = 16 << 20
	segmentEvents = 200_000
)

// Writer joins the deltas of one backup into segments.
type Writer struct {
	Blobs   store.Blobs
	Cluster string
	Backup  string // its ID

	index  index
	blocks bytes.Buffer
	open   *delta.Delta // the block that is being filled; nil if the segment is empty
	size   int          // of its keys and values
	leases map[int64]delta.Lease
}

// Add appends a delta. It stores a segment first if that is full, or if the delta does not follow it.
func (w *Writer) Add(ctx context.Context, d *delta.Delta) error {
	size := 0
	for _, change := range d.Changes {
		size += len(change.Kv.Key) + len(change.Kv.Value)
	}

	var err error
	switch {
	case w.open == nil:
	case w.open.Last != d.Base, w.open.UID != d.UID, w.blocks.Len() >= segmentSize, len(w.index.events) >= segmentEvents:
		err = w.Flush(ctx)
	case w.size+size > blockSize:
		err = w.closeBlock()
	}
	if err != nil {
		return err
	}

	if w.open == nil {
		w.open, w.size, w.leases = &delta.Delta{Header: d.Header}, 0, map[int64]delta.Lease{}
	}
	w.open.Last, w.open.Taken, w.open.Settled = d.Last, d.Taken, w.open.Settled && d.Settled
	w.open.Changes = append(w.open.Changes, d.Changes...)
	w.size += size
	for _, lease := range d.Leases { // a replay may end at any revision, so the block keeps each lease with its longest life
		if lease.Remaining >= w.leases[lease.ID].Remaining {
			w.leases[lease.ID] = lease
		}
	}

	w.index.base = cmp.Or(w.index.base, d.Base)
	w.index.add(d)
	return nil
}

func (w *Writer) closeBlock() error {
	d, offset := w.open, int64(w.blocks.Len())
	d.Leases = slices.SortedFunc(maps.Values(w.leases), func(a, b delta.Lease) int { return cmp.Compare(a.ID, b.ID) })
	if err := delta.Write(&w.blocks, d); err != nil {
		return err
	}

	w.index.blocks = append(w.index.blocks, block{base: d.Base, last: d.Last, offset: offset, length: int64(w.blocks.Len()) - offset})
	w.open = nil
	return nil
}

// Flush stores the deltas that were added since the last segment. After an error, the Writer must not be used again.
func (w *Writer) Flush(ctx context.Context) error {
	if w.open == nil {
		return nil
	}
	if err := w.closeBlock(); err != nil {
		return err
	}
	head, err := w.index.encode()
	if err != nil {
		return err
	}

	end := w.index.marks[len(w.index.marks)-1]
	p := piece{backup: w.Backup, base: w.index.base, last: end.Revision, until: end.Stored, indexSize: int64(len(head))}
	_, err = w.Blobs.Upload(ctx, p.segmentKey(w.Cluster), io.MultiReader(bytes.NewReader(head), bytes.NewReader(w.blocks.Bytes())))
	w.index, w.blocks = index{}, bytes.Buffer{}
	if errors.Is(err, store.ErrConflict) { // another master has joined the same deltas
		return nil
	}
	return err
}
