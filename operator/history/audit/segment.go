package audit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"

	"rekindle/agent/controlplane/auditlog"
)

// maxSegment bounds a segment's lines, in bytes. Quoting can make an unreadable one six times as long.
const maxSegment = 8 * auditlog.MaxLine

var (
	errDamaged  = errors.New("the object is damaged")
	errTooLarge = fmt.Errorf("the object is too large: no master writes more than %d MiB into one", maxSegment>>20)
	errNoRecord = errors.New("a line is no record, as after a crash or with a full disk")
)

// content is the wanted records of a segment.
type content struct {
	records []Record
	flaw    error // why some may be missing
}

// packedSegment is a segment as the store has it.
type packedSegment struct {
	key  string
	data []byte
	size int64 // unpacked; 0 if it cannot be used
	flaw error
}

// measure unpacks a segment without keeping it. gzip's checksum is at the end, so no line can be trusted before.
func measure(key string, packed []byte) packedSegment {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return packedSegment{flaw: errDamaged}
	}

	size, err := io.Copy(io.Discard, io.LimitReader(unzipped, maxSegment))
	switch {
	case size == maxSegment:
		return packedSegment{flaw: errTooLarge}
	case err != nil:
		return packedSegment{flaw: errDamaged}
	}
	return packedSegment{key: key, data: packed, size: size}
}

// maxKeptLine is the length up to which a line waits in memory until it is its turn, in bytes. A longer one is read again.
const maxKeptLine = 512 << 10

func (s packedSegment) parse(keepLines bool, wanted func(Record) bool) content {
	c := content{flaw: s.flaw}
	if s.size == 0 {
		return c
	}
	text, err := extent{length: s.size}.in(s.data)
	if err != nil {
		return content{flaw: errDamaged}
	}

	var offset int64
	for whole := range bytes.Lines(text) {
		var r Record
		line := bytes.TrimRight(whole, "\r\n")
		switch {
		case json.Unmarshal(line, &r) != nil || r.Time.IsZero():
			c.flaw = cmp.Or(c.flaw, errNoRecord)
		case !wanted(r):
		case !keepLines:
			c.records = append(c.records, r)
		case len(line) > maxKeptLine:
			r.long = extent{key: s.key, offset: offset, length: int64(len(line))}
			c.records = append(c.records, r)
		default:
			r.Line = bytes.Clone(line)
			c.records = append(c.records, r)
		}
		offset += int64(len(whole))
	}
	return c
}

// extent is a part of an unpacked segment.
type extent struct {
	key            string
	offset, length int64
}

func (e extent) in(packed []byte) ([]byte, error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err == nil {
		_, err = io.CopyN(io.Discard, unzipped, e.offset)
	}
	if err != nil {
		return nil, err
	}

	text := make([]byte, e.length, e.length+1) // with room for the line's end
	_, err = io.ReadFull(unzipped, text)
	return text, err
}
