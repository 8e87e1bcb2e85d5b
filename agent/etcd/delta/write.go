package delta

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// The format, in order:
//
//	magic
//	4 bytes, big endian: the length of the header
//	the header, JSON as encoding/json writes it
//	one zstd stream: for each event its kind (1 byte), a length (uvarint) and mvccpb.KeyValue; then the number of leases
//	  (uvarint) and for each its ID, TTL and remaining seconds (varints)
//	32 bytes: BLAKE3 of everything before
//
// The digest is BLAKE3, as for assets and snapshots: it is several times faster than SHA-256 on the many EC2 instance types without SHA
// instructions. It covers the bytes as stored, so it detects any flipped bit. WithDigests may add a SHA-256.
const (
	magic     = "rekindle delta\n"
	maxHeader = 4 << 10
)

// Write encodes a delta deterministically. It rejects any delta that Read would reject.
func Write(w io.Writer, d *Delta) error {
	header := d.Header
	header.Version = FormatVersion
	header.Events = len(d.Changes)
	header.Taken = header.Taken.UTC()
	whole := Delta{Header: header, Changes: d.Changes, Leases: d.Leases}
	if err := whole.Check(); err != nil {
		return fmt.Errorf("delta %d..%d: %w", d.Base, d.Last, err)
	}
	var head, packed bytes.Buffer
	if err := writeHeader(&head, header); err != nil {
		return fmt.Errorf("delta %d..%d: header: %w", d.Base, d.Last, err)
	}
	if err := writeBody(&packed, &whole); err != nil {
		return fmt.Errorf("delta %d..%d: %w", d.Base, d.Last, err)
	}
	if _, err := w.Write(WithDigests(head.Bytes(), packed.Bytes())); err != nil {
		return fmt.Errorf("delta %d..%d: %w", d.Base, d.Last, err)
	}
	return nil
}

func writeHeader(w io.Writer, h Header) error {
	raw, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if len(raw) > maxHeader {
		return fmt.Errorf("%d bytes, more than %d", len(raw), maxHeader)
	}
	start := binary.BigEndian.AppendUint32([]byte(magic), uint32(len(raw)))
	_, err = w.Write(append(start, raw...))
	return err
}

func writeBody(w io.Writer, d *Delta) error {
	// Use a single encoder: with several, the output depends on the number of CPUs.
	packed, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedDefault),
		zstd.WithWindowSize(window), zstd.WithZeroFrames(true))
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(packed, 64<<10)
	var scratch []byte
	for i := range d.Changes {
		if scratch, err = appendEvent(scratch[:0], d.Changes[i]); err != nil {
			return err
		}
		if _, err := buffered.Write(scratch); err != nil {
			return err
		}
	}
	if _, err := buffered.Write(appendLeases(scratch[:0], d.Leases)); err != nil {
		return err
	}
	if err := buffered.Flush(); err != nil {
		return err
	}
	return packed.Close()
}

func appendEvent(to []byte, e *mvccpb.Event) ([]byte, error) {
	to = append(to, byte(e.Type))
	to = binary.AppendUvarint(to, uint64(proto.Size(e.Kv)))
	return proto.MarshalOptions{}.MarshalAppend(to, e.Kv)
}

func appendLeases(to []byte, all []Lease) []byte {
	to = binary.AppendUvarint(to, uint64(len(all)))
	for _, l := range all {
		to = binary.AppendVarint(to, l.ID)
		to = binary.AppendVarint(to, l.TTL)
		to = binary.AppendVarint(to, l.Remaining)
	}
	return to
}
