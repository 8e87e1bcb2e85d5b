package auditlog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"math"
	"slices"
	"time"
)

// batchSize is how many bytes of the log make a segment. More catches up with fewer requests, and needs more memory.
const batchSize = 4 << 20

// batch is adjacent lines of one file and one hour.
type batch struct {
	from        position
	length      int64  // bytes in the file
	lines       []byte // each is a JSON object
	first, last time.Time
	more        bool // the log has further lines
	lost        bool // the file before it is gone
}

// next reads the lines that follow a position. A batch without a length says that there are none.
func (all logFiles) next(at position) (batch, error) {
	i, from := all.index(at), at
	gone := i < 0 && at.File != ""
	if i < 0 {
		i = slices.IndexFunc(all, func(f logFile) bool { return f.start.Begun.After(at.Begun) || at.File == "" || f.current })
	}

	for ; i >= 0 && i < len(all); i++ {
		if all[i].start.File != at.File {
			from = all[i].start
		}
		finished := i < len(all)-1
		b, err := all[i].read(from, math.MaxInt64, finished)
		if err != nil || b.length > 0 {
			b.lost, b.more = gone, b.more || finished
			return b, err
		}
	}
	return batch{from: at}, nil
}

// read takes lines from up to limit bytes. In a finished file the last one needs no newline.
func (f logFile) read(from position, limit int64, finished bool) (batch, error) {
	b := batch{from: from}
	content, err := f.from(from.Offset)
	lines := bufio.NewReaderSize(io.LimitReader(content, limit), 64<<10)
	for err == nil && !b.more {
		var line []byte
		line, err = readLine(lines)
		if err == nil || finished && len(line) > 0 {
			b.more = !b.add(line) || b.length >= batchSize
		}
	}
	if err != nil && !isEnd(err) {
		return b, err
	}

	if b.length > 0 {
		_ = f.Sync() // after a power cut, new lines must not take the place of these; a failing disk is one more reason to upload
	}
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
		b.lines = append(append(b.lines, quoted...), '\n')
	}
	if valid {
		b.lines = append(append(b.lines, bytes.TrimSpace(record)...), '\n')
	}
	b.length += int64(len(line))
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
