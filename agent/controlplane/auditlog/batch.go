package auditlog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"
)

// batchSize is how many bytes of the log make a segment. More catches up with fewer requests, and needs more memory.
const batchSize = 4 << 20

// batch is adjacent lines of one file and one hour.
type batch struct {
	from        position // with the mark of the batch's last line
	length      int64    // bytes in the file
	lines       []byte   // each is a JSON object
	first, last time.Time
	more        bool // the log has further lines

	damaged   bool      // records may be missing among the lines
	lostUntil time.Time // records may be missing until one that is newer than this
	torn      bool      // something follows the file's last line
	unsure    bool      // there are no lines, but that does not prove that the API server is idle
}

// read takes lines from up to length bytes.
func (f logFile) read(from position, length int64) (b batch, err error) {
	var last line
	b.torn, err = f.each(from.Offset, length, func(l line) bool {
		if b.more = !b.add(l.text); b.more {
			return false
		}
		last, b.length, b.damaged = l, l.end()-from.Offset, b.damaged || l.hole
		b.more = len(b.lines) >= batchSize
		return !b.more
	})
	if err != nil || b.length == 0 {
		return batch{from: from, torn: b.torn}, err
	}

	_ = f.Sync() // after a power cut, new lines must not take the place of these; a failing disk is one more reason to upload
	b.from = from.marked(f, last)
	b.from.Newest = cmp.Or(b.last, from.Newest)
	return b, nil
}

// add appends a line, unless it is of another hour. A power cut or a full disk leaves half a record, to which the API server appends the
// next. Such a rest becomes a JSON object, because one bad line stops jq and Athena.
func (b *batch) add(line []byte) bool {
	var rest []byte
	record := line
	at, valid := timeOf(record)
	if !valid {
		start := max(0, bytes.LastIndex(line, []byte(`{"kind":"Event","apiVersion":"audit.k8s.io/`)))
		rest, record = line[:start], line[start:]
		at, valid = timeOf(record)
	}

	switch {
	case !valid:
		rest = line
	case b.first.IsZero():
		b.first, b.last = at, at
	case !at.Truncate(time.Hour).Equal(b.first.Truncate(time.Hour)):
		return false
	case at.Before(b.first):
		b.first = at
	case at.After(b.last):
		b.last = at
	}

	if text := bytes.Trim(rest, "\x00\r\n"); len(text) > 0 {
		quoted, _ := json.Marshal(map[string]string{"kind": Unreadable, "text": string(text)}) // strings always encode
		b.lines, b.damaged = append(append(b.lines, quoted...), '\n'), true
	}
	if valid {
		b.lines = append(append(b.lines, bytes.TrimSpace(record)...), '\n')
	}
	return true
}

// Unreadable is the kind of the object that holds a line which is no record.
const Unreadable = "Unreadable"

// timeOf returns when a record was written, or false if the line is none.
func timeOf(line []byte) (time.Time, bool) {
	var record struct{ StageTimestamp time.Time }
	err := json.Unmarshal(line, &record)
	return record.StageTimestamp, err == nil && record.StageTimestamp.Unix() > 0
}
