package auditlog

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"time"
)

// slack is how long the API server may take from a record's time to writing it. With less, a slow disk makes gaps in which nothing is
// missing. With more, a file that is replaced that soon after its first record goes unnoticed.
const slack = time.Second

// position is a place in the log. A line marks its file, so it survives rotation and compression, but no truncation. A position that
// 0.1.0 has saved marks a file by its first line, and lacks Line and Inode.
type position struct {
	Digest string    `json:"file"`  // of the last line that was read; "" before the first
	Line   int64     `json:"line"`  // where that begins
	Newest time.Time `json:"begun"` // of the last records that were read
	Inode  string    `json:"inode"`
	Offset int64     `json:"offset"`
}

// marked returns the position with another mark.
func (at position) marked(f logFile, l line) position {
	at.Digest, at.Line, at.Inode = digest(l.text), l.start, f.inode
	return at
}

func digest(text []byte) string { return fmt.Sprintf("%.16x", sha256.Sum256(text)) }

// find returns the index of the file that has a position's line and reaches its offset, or -1.
func (all logFiles) find(at position) (int, error) {
	for i, f := range slices.Backward(all) {
		var text []byte
		content, err := f.from(at.Line)
		if err == nil {
			text, err = readLine(bufio.NewReader(content))
		}
		if ofDisk(err) != nil {
			return -1, err
		}
		if digest(text) != at.Digest {
			continue
		}

		if content, err = f.from(max(0, at.Offset-1)); err == nil {
			_, err = io.ReadFull(content, make([]byte, 1))
		}
		if err == nil || ofDisk(err) != nil {
			return i, err
		}
	}
	return -1, nil
}

// next reads the lines that follow a position. A batch without a length says that there are none.
func (all logFiles) next(at position, now time.Time) (batch, error) {
	if at.Digest == "" {
		return all.follow(at, now)
	}

	i, err := all.find(at)
	switch {
	case err != nil:
		return batch{}, err
	case i < 0:
		return all.resume(at, now)
	case all[i].replaces(at):
		at.Inode = all[i].inode
		b, err := all[i:].follow(at, now)
		b.lostUntil = now
		return b, err
	}
	return all[i:].follow(at, now)
}

// follow reads on in the first file, or else in the files that have followed it.
func (all logFiles) follow(at position, now time.Time) (batch, error) {
	from := at
	for i, f := range all {
		b, err := f.read(from, toEnd)
		if err != nil || b.length > 0 {
			b.more = b.more || !f.isCurrent()
			return b, err
		}
		if f.isCurrent() {
			abandoned := at.Newest.Before(f.born) && f.isCopy()
			return batch{from: at, unsure: b.torn || abandoned || i > 0}, nil
		}

		later := all[i+1:]
		if b.torn || len(later) > 0 && !later[0].succeeds(f) {
			return later.resume(at, now)
		}
		from.Offset = 0
	}
	return batch{from: at, unsure: len(all) > 0}, nil
}

// resume goes on after a break, with the first record that is newer than those that were read.
func (all logFiles) resume(at position, now time.Time) (batch, error) {
	for _, f := range all {
		from, found := at, false
		_, err := f.each(0, toEnd, func(l line) bool {
			written, _ := timeOf(l.text)
			if found = written.After(at.Newest); found {
				from.Offset = l.start
			} else if f.isCurrent() {
				from = from.marked(f, l)
				from.Offset = l.end()
			}
			return !found
		})
		if err != nil || !found && f.isCurrent() {
			return batch{from: from, lostUntil: now}, err
		}
		if !found {
			continue
		}

		b, err := f.read(from, toEnd)
		b.lostUntil, b.more = now, true
		if !f.isCurrent() && !f.isCopy() { // the API server has written all the rest of it
			b.lostUntil = cmp.Or(at.Newest, now)
		}
		return b, err
	}
	return batch{from: at, lostUntil: now}, nil
}

// begun returns the time of the file's first line, which is zero unless that is a record, and whether it has a line.
func (f logFile) begun() (first time.Time, exists bool) {
	_, _ = f.each(0, toEnd, func(l line) bool { // the next read reports the error
		first, _ = timeOf(l.text)
		exists = true
		return false
	})
	return first, exists
}

// isCopy reports whether the file is younger than its first record, as after `sed -i`. The API server keeps the original open.
func (f logFile) isCopy() bool {
	first, _ := f.begun()
	return !first.IsZero() && f.born.After(first.Add(slack))
}

// replaces reports whether a file with a position's line is another one than was read.
func (f logFile) replaces(at position) bool {
	if at.Inode == "" {
		return f.isCopy()
	}
	return f.inode != "" && f.inode != at.Inode
}

// succeeds reports whether nothing lies between a rotated file and this one. The API server rotates when a record does not fit, so
// the next file's first record is older than the rotation.
func (f logFile) succeeds(rotated logFile) bool {
	first, exists := f.begun()
	if !exists {
		return f.isCurrent()
	}
	return first.Before(rotated.rotated.Add(time.Millisecond)) && !f.isCopy()
}

// isAstray reports whether the API server's last known record went to another file than the current one.
func (all logFiles) isAstray(at position) bool {
	if len(all) == 0 || !all[len(all)-1].isCurrent() {
		return at.Digest != ""
	}
	current := all[len(all)-1]
	return current.inode != at.Inode || !at.Newest.IsZero() && at.Newest.Before(current.born)
}
