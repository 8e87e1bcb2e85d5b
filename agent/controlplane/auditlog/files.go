package auditlog

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"rekindle/internal/osfile"
)

// logFile is an open file of the log.
type logFile struct {
	*os.File
	rotated time.Time // from its name; zero in the current file
	born    time.Time // zero if that is unknown
	inode   string    // with born, since a file system uses numbers again; "" in a compressed file, which is always a copy
}

func (f logFile) isCurrent() bool { return f.rotated.IsZero() }

// logFiles are in the order in which they were written.
type logFiles []logFile

// rotatedLayout is the time that the API server's library puts before the extension of a full file (natefinch/lumberjack).
const rotatedLayout = "-2006-01-02T15-04-05.000"

// openLog opens the files that were not rotated before a time. The current one is opened first, so a rotation meanwhile skips none.
func openLog(current string, since time.Time, born func(*os.File) time.Time) (all logFiles, err error) {
	newest, err := openFile(current, time.Time{}, born)
	entries, errList := os.ReadDir(filepath.Dir(current))
	if !errors.Is(errList, fs.ErrNotExist) {
		err = errors.Join(err, errList)
	}

	extension := filepath.Ext(current)
	for _, entry := range entries {
		plain := filepath.Join(filepath.Dir(current), strings.TrimSuffix(entry.Name(), ".gz"))
		stamp := strings.TrimSuffix(strings.TrimPrefix(plain, strings.TrimSuffix(current, extension)), extension)
		rotated, errTime := time.Parse(rotatedLayout, stamp)
		if errTime != nil || rotated.Add(slack).Before(since) {
			continue
		}

		f, errOpen := openFile(plain, rotated, born)
		if f.File == nil && errOpen == nil { // the compressed file is whole once the plain one is gone
			f, errOpen = openFile(plain+".gz", rotated, born)
		}
		all, err = all.with(f), errors.Join(err, errOpen)
	}
	return all.with(newest), err
}

// openFile returns the zero value for a file that is gone.
func openFile(name string, rotated time.Time, born func(*os.File) time.Time) (logFile, error) {
	opened, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return logFile{}, nil
	}
	if err != nil {
		return logFile{}, err
	}

	f := logFile{File: opened, rotated: rotated}
	info, err := opened.Stat()
	if err == nil && !strings.HasSuffix(name, ".gz") {
		f.born = born(opened)
		f.inode = fmt.Sprint(osfile.IdentityOf(info).Inode, " ", f.born.UnixMilli())
	}
	return f, err
}

// with appends a file, unless it is the last one under another name.
func (all logFiles) with(f logFile) logFiles {
	last := len(all) - 1
	again := last >= 0 && (f.rotated.Equal(all[last].rotated) || f.inode != "" && f.inode == all[last].inode)
	if f.File == nil || again {
		_ = f.Close() // a nil file only returns an error
		return all
	}
	return append(all, f)
}

func (all logFiles) close() {
	for _, f := range all {
		_ = f.Close() // it was only read
	}
}

// from returns the content from an offset on.
func (f logFile) from(offset int64) (io.Reader, error) {
	if !strings.HasSuffix(f.Name(), ".gz") {
		return io.NewSectionReader(f, offset, math.MaxInt64-offset), nil
	}

	unzipped, err := gzip.NewReader(io.NewSectionReader(f, 0, math.MaxInt64))
	if err == nil {
		_, err = io.CopyN(io.Discard, unzipped, offset)
	}
	return unzipped, err
}

// line is a line of a file.
type line struct {
	text  []byte // with its newline
	start int64
	hole  bool // zeros precede it: the file was truncated, and the API server has gone on at its old offset
}

func (l line) end() int64 { return l.start + int64(len(l.text)) }

// toEnd is the length that takes all that a file has.
const toEnd = math.MaxInt64

// each calls take for the lines in a range, until that returns false. Only in the current file does the last one need its newline.
// torn says that something follows the last line.
func (f logFile) each(offset, length int64, take func(line) bool) (torn bool, err error) {
	content, err := f.from(offset)
	r := bufio.NewReaderSize(io.LimitReader(content, length), 64<<10)
	finished := !f.isCurrent() || length != toEnd
	for err == nil {
		var zeros int64
		var text []byte
		if zeros, err = skipZeros(r); err == nil {
			text, err = readLine(r)
		}

		l := line{text: text, start: offset + zeros, hole: zeros > 0}
		whole := err == nil || errors.Is(err, io.EOF) && finished && len(text) > 0
		if whole && !take(l) {
			return false, nil
		}
		torn, offset = !whole && l.end() > offset, l.end()
	}
	return torn || !errors.Is(err, io.EOF), ofDisk(err)
}

// ofDisk returns an error only if reading again may get further. The end of a file is none, and neither is damaged compression.
func ofDisk(err error) error {
	if _, is := errors.AsType[*fs.PathError](err); is {
		return err
	}
	return nil
}

func skipZeros(r *bufio.Reader) (count int64, err error) {
	for ; ; count++ {
		c, err := r.ReadByte()
		if err != nil {
			return count, err
		}
		if c != 0 {
			return count, r.UnreadByte()
		}
	}
}

// MaxLine bounds a record, in bytes. A longer line is stored in pieces, as text. Only a policy that logs the bodies of lists gets near.
const MaxLine = 16 << 20

// readLine returns a line with its newline, or with an error the rest of the file.
func readLine(r *bufio.Reader) (line []byte, err error) {
	for len(line) < MaxLine {
		piece, err := r.ReadSlice('\n')
		line = append(line, piece...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
	return line, nil
}
