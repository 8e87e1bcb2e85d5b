package delta

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// zstd window sizes of the encoder and the decoder, in bytes. The decoder accepts more so that the encoder's window can be raised later.
const (
	window    = 1 << 20
	maxWindow = 8 << 20
)

// Read reads a delta and validates its digest, order and counts, and that no data follows it. It returns ErrDamaged for invalid input.
// Any other error comes from r or means that a newer agent wrote the delta.
func Read(r io.Reader) (*Delta, error) {
	raw, err := io.ReadAll(io.LimitReader(r, 2*MaxSize))
	if err != nil { // a store error; the delta may be intact
		return nil, fmt.Errorf("delta: %w", err)
	}
	return Decode(raw)
}

// Decode is Read for a delta that is in memory.
func Decode(raw []byte) (*Delta, error) {
	d, err := read(raw)
	if err != nil {
		return nil, fmt.Errorf("delta: %w", err)
	}
	return d, nil
}

func read(raw []byte) (*Delta, error) {
	raw, fits := CutBLAKE3(raw)
	if !fits {
		return nil, damaged(errors.New("digest mismatch"))
	}
	rest := bytes.NewReader(raw)
	h, err := readHeader(rest)
	if err != nil {
		return nil, err
	}
	if at := len(raw) - rest.Len(); !FitsSHA256(raw[:at], raw[at:]) {
		return nil, damaged(errors.New("sha256 mismatch"))
	}
	packed, err := decompress(rest)
	if err != nil {
		return nil, err
	}
	defer decoders.Put(packed)
	body := bufio.NewReader(packed)
	d := &Delta{Header: *h}
	if d.Changes, err = readEvents(body, h.Events, MaxSize); err != nil {
		return nil, damaged(err)
	}
	if d.Leases, err = readLeases(body); err != nil {
		return nil, damaged(fmt.Errorf("leases: %w", err))
	}
	if _, err := body.ReadByte(); !errors.Is(err, io.EOF) {
		return nil, damaged(errors.New("trailing data after the leases"))
	}
	return d, d.Check()
}

// decoders keeps idle zstd decoders, whose windows are far larger than most deltas.
var decoders sync.Pool

func decompress(r io.Reader) (*zstd.Decoder, error) {
	if idle, ok := decoders.Get().(*zstd.Decoder); ok {
		return idle, idle.Reset(r)
	}
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderMaxMemory(2*MaxSize))
}

func readHeader(s io.Reader) (*Header, error) {
	start := make([]byte, len(magic)+4)
	if _, err := io.ReadFull(s, start); err != nil || string(start[:len(magic)]) != magic {
		return nil, damaged(errors.New("bad magic number"))
	}
	length := binary.BigEndian.Uint32(start[len(magic):])
	if length > maxHeader {
		return nil, damaged(fmt.Errorf("header of %d bytes is too large", length))
	}
	raw := make([]byte, length)
	if _, err := io.ReadFull(s, raw); err != nil {
		return nil, damaged(fmt.Errorf("header: %w", err))
	}
	var h Header
	if err := json.Unmarshal(raw, &h); err != nil {
		return nil, damaged(fmt.Errorf("header: %w", err))
	}
	if h.Version > FormatVersion {
		return nil, fmt.Errorf("its format %d is newer than %d, which this agent reads: update rekindle", h.Version, FormatVersion)
	}
	if again, err := json.Marshal(h); err != nil || h.Version < 1 || !bytes.Equal(again, raw) {
		return nil, damaged(fmt.Errorf("malformed header: %.200q", raw))
	}
	return &h, nil
}

// readEvents reads n events, whose total size must not exceed room bytes.
func readEvents(r *bufio.Reader, n, room int) ([]*mvccpb.Event, error) {
	var all []*mvccpb.Event
	scratch := make([]byte, 16<<10)
	for i := range n {
		kind, err := r.ReadByte()
		if err != nil {
			return nil, fmt.Errorf("event %d of %d: %w", i, n, err)
		}
		raw, err := readRecord(r, scratch, room-overhead)
		if err != nil {
			return nil, fmt.Errorf("event %d of %d: %w", i, n, err)
		}
		var kv mvccpb.KeyValue
		if err := proto.Unmarshal(raw, &kv); err != nil { // copies
			return nil, fmt.Errorf("event %d of %d: %w", i, n, err)
		}
		all = append(all, &mvccpb.Event{Type: mvccpb.Event_EventType(kind), Kv: &kv})
		room -= size(all[i])
	}
	return all, nil
}

// readRecord reads a length-prefixed record, into scratch if it fits. Otherwise it allocates as data arrives, without trusting the length.
func readRecord(r *bufio.Reader, scratch []byte, room int) ([]byte, error) {
	length, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if room < 0 || length > uint64(room) {
		return nil, fmt.Errorf("%d bytes, but only room for %d", length, max(0, room))
	}
	if length <= uint64(len(scratch)) {
		_, err := io.ReadFull(r, scratch[:length])
		return scratch[:length], err
	}
	var raw bytes.Buffer
	_, err = io.CopyN(&raw, r, int64(length))
	return raw.Bytes(), err
}

func readLeases(r *bufio.Reader) ([]Lease, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil || n > MaxLeases {
		return nil, fmt.Errorf("count %d: %w", n, errors.Join(err, errors.New("invalid number of leases")))
	}
	var all []Lease
	for range n {
		var l Lease
		for _, field := range []*int64{&l.ID, &l.TTL, &l.Remaining} {
			if *field, err = binary.ReadVarint(r); err != nil {
				return nil, err
			}
		}
		all = append(all, l)
	}
	return all, nil
}

func damaged(err error) error { return fmt.Errorf("%w: %w", ErrDamaged, err) }
