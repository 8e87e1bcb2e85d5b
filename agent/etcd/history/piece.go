package history

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// piece is a segment or a delta in a listing. It has the revisions after base, up to and including last.
type piece struct {
	key        string
	backup     string // the ID of the backup that it follows
	generation int
	base, last int64
	until      time.Time // when last was stored; zero for a delta
	indexSize  int64     // bytes; 0 for a delta
}

func (p piece) isSegment() bool { return p.indexSize > 0 }

const segmentName = "%020d-%020d-%d-%d.segment"

func (p piece) segmentKey(cluster string) string {
	return storekey.History(cluster) + p.backup + "/" + fmt.Sprintf(segmentName, p.base, p.last, p.until.UnixMilli(), p.indexSize)
}

// parseSegment recognises only names in exactly the form that segmentKey writes.
func parseSegment(cluster, key string) (p piece, ok bool) {
	p.key, p.backup = key, path.Dir(strings.TrimPrefix(key, storekey.History(cluster)))
	if _, err := fmt.Sscanf(p.backup, "%d/", &p.generation); err != nil {
		return p, false
	}

	var until int64
	_, err := fmt.Sscanf(path.Base(key), segmentName, &p.base, &p.last, &until, &p.indexSize)
	p.until = time.UnixMilli(until)
	plausible := p.base > 0 && p.last > p.base && p.isSegment()
	return p, err == nil && plausible && p.segmentKey(cluster) == key
}

func deltasOf(e backup.Entry) (all []piece) {
	for _, d := range e.Deltas {
		if d.Last > d.Base {
			all = append(all, piece{key: d.Key, backup: e.ID, generation: e.Generation, base: d.Base, last: d.Last})
		}
	}
	return all
}

// maxRead bounds one read from the store, and an unpacked index, in bytes.
const maxRead = 2 * delta.MaxSize

// readIndex reads a segment's index, or makes one for a delta.
func (p piece) readIndex(ctx context.Context, blobs store.Blobs) (*index, error) {
	if !p.isSegment() {
		whole := block{base: p.base, last: p.last}
		d, err := p.readBlock(ctx, blobs, whole)
		if err != nil {
			return nil, err
		}
		x := &index{base: p.base, blocks: []block{whole}}
		x.add(d)
		return x, nil
	}

	if p.indexSize > maxRead {
		return nil, fmt.Errorf("%w: its index has %d bytes, and the limit is %d MiB", delta.ErrDamaged, p.indexSize, maxRead>>20)
	}
	body, err := blobs.Open(ctx, p.key, 0, p.indexSize)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	raw, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	return parseIndex(raw, p.base, p.last)
}

// readBlock reads one of a segment's blocks, or all of a delta.
func (p piece) readBlock(ctx context.Context, blobs store.Blobs, b block) (*delta.Delta, error) {
	body, err := blobs.Open(ctx, p.key, p.indexSize+b.offset, b.length)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	d, err := delta.Read(body)
	if err != nil {
		return nil, err
	}
	if d.Generation != p.generation || d.Base != b.base || d.Last != b.last {
		return nil, fmt.Errorf("%w: it has generation %d, revisions %d to %d", delta.ErrDamaged, d.Generation, d.Base, d.Last)
	}
	return d, nil
}
