package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/klauspost/compress/zstd"

	"rekindle/agent/etcd/delta"
)

// An index is stored as the magic and one zstd frame, by delta.WithDigests. The frame has the base revision and four lists, each after its
// length. All numbers are uvarints.
//
//	blocks  the number of revisions, and of bytes
//	marks   the number of revisions, and the time in Unix milliseconds
//	keys    the number of bytes, and the bytes
//	events  see event
const magic = "rekindle segment 1\n"

func (x *index) marshal() (body []byte) {
	put := func(numbers ...int64) {
		for _, n := range numbers {
			body = binary.AppendUvarint(body, uint64(max(0, n)))
		}
	}

	put(x.base, int64(len(x.blocks)))
	for _, b := range x.blocks {
		put(b.last-b.base, b.length)
	}

	put(int64(len(x.marks)))
	at := x.base
	for _, m := range x.marks {
		put(m.Revision-at, m.Stored.UnixMilli())
		at = m.Revision
	}

	put(int64(len(x.keys)))
	for _, key := range x.keys {
		put(int64(len(key)))
		body = append(body, key...)
	}

	put(int64(len(x.events)))
	for _, e := range x.events {
		put(int64(e))
	}
	return body
}

func (x *index) encode() ([]byte, error) {
	packer, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err != nil {
		return nil, err
	}
	return delta.WithDigests([]byte(magic), packer.EncodeAll(x.marshal(), nil)), packer.Close()
}

var errIndex = fmt.Errorf("%w: the index does not fit its digest or its name", delta.ErrDamaged)

// parseIndex reads the index of the segment with these revisions.
func parseIndex(raw []byte, base, last int64) (*index, error) {
	raw, fits := delta.CutBLAKE3(raw)
	packed, known := bytes.CutPrefix(raw, []byte(magic))
	if !fits || !delta.FitsSHA256([]byte(magic), packed) {
		return nil, errIndex
	}
	if !known {
		return nil, errors.New("a newer release has written it: update rekindle")
	}

	unpacker, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxRead))
	if err != nil {
		return nil, err
	}
	defer unpacker.Close()
	body, err := unpacker.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errIndex, err)
	}
	return unmarshal(body, base, last)
}

// numbers reads uvarints. After the first that is missing or out of range, all are 0.
type numbers struct {
	rest []byte
	bad  bool
}

func (n *numbers) require(condition bool) { n.bad = n.bad || !condition }

func (n *numbers) next(least, most int64) int64 {
	value, size := binary.Uvarint(n.rest)
	n.require(size > 0 && int64(value) >= least && int64(value) <= most)
	if n.bad {
		return 0
	}
	n.rest = n.rest[size:]
	return int64(value)
}

// length reads how many things follow. Each takes at least a byte.
func (n *numbers) length() int {
	length := int(n.next(1, maxRead))
	n.require(length <= len(n.rest))
	return min(length, len(n.rest))
}

func unmarshal(body []byte, base, last int64) (*index, error) {
	n := &numbers{rest: body}
	x := &index{base: n.next(base, base)}

	b := block{last: base}
	for range n.length() {
		b = block{base: b.last, last: b.last + n.next(1, last-b.last), offset: b.offset + b.length, length: n.next(1, maxRead)}
		x.blocks = append(x.blocks, b)
	}

	m := Point{Revision: base}
	for range n.length() {
		m = Point{Revision: m.Revision + n.next(1, last-m.Revision), Stored: time.UnixMilli(n.next(0, math.MaxInt64))}
		x.marks = append(x.marks, m)
	}

	x.keys = make([]string, n.length())
	for i := range x.keys {
		size := n.length()
		x.keys[i], n.rest = string(n.rest[:size]), n.rest[size:]
	}

	at := base
	x.events = make([]event, n.length())
	for i := range x.events {
		e := event(n.next(0, math.MaxUint32))
		if e.begins() {
			at++
		}
		n.require(at > base && e.key() < len(x.keys) && e.kind() <= Deleted)
		x.events[i] = e
	}

	n.require(b.last == last && m.Revision == last && at == last)
	if n.bad || len(n.rest) > 0 {
		return nil, errIndex
	}
	return x, nil
}
