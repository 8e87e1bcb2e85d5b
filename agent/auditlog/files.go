package auditlog

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
)

// position is a place in the log. It survives the rotation and the compression of its file.
type position struct {
	File   string    `json:"file"`  // the digest of its first line, which has a request's ID
	Begun  time.Time `json:"begun"` // the time of that line
	Offset int64     `json:"offset"`
}

// logFile is an open file of the log.
type logFile struct {
	*os.File
	start   position
	current bool // the API server writes to it
}

// logFiles are in the order in which they were written.
type logFiles []logFile

// rotatedLayout is the time that the API server's library puts before the extension of a full file (natefinch/lumberjack).
const rotatedLayout = "-2006-01-02T15-04-05.000"

// openLog opens the files that have a whole line. The current one is opened first, so a rotation meanwhile skips none.
func openLog(current string) (all logFiles, err error) {
	newest, err := openFile(current)
	entries, errList := os.ReadDir(filepath.Dir(current))
	if !errors.Is(errList, fs.ErrNotExist) {
		err = errors.Join(err, errList)
	}

	extension := filepath.Ext(current)
	for _, entry := range entries {
		name := filepath.Join(filepath.Dir(current), entry.Name())
		stamp := strings.TrimPrefix(strings.TrimSuffix(name, ".gz"), strings.TrimSuffix(current, extension))
		if _, errTime := time.Parse(rotatedLayout, strings.TrimSuffix(stamp, extension)); errTime == nil {
			f, errOpen := openFile(name)
			all, err = all.with(f), errors.Join(err, errOpen)
		}
	}
	newest.current = true
	return all.with(newest), err
}

// openFile returns the zero value for a file that is gone, or has no whole line yet.
func openFile(name string) (logFile, error) {
	opened, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return logFile{}, nil
	}
	if err != nil {
		return logFile{}, err
	}

	f := logFile{File: opened}
	var line []byte
	content, err := f.from(0)
	if err == nil {
		line, err = readLine(bufio.NewReader(content))
	}
	if isEnd(err) {
		return logFile{}, opened.Close()
	}
	if err != nil {
		return logFile{}, errors.Join(err, opened.Close())
	}
	f.start.File = fmt.Sprintf("%.16x", sha256.Sum256(line))
	f.start.Begun, _ = timeOf(line)
	return f, nil
}

// isEnd reports whether reading again would get no further.
func isEnd(err error) bool {
	_, ofDisk := errors.AsType[*fs.PathError](err)
	return err != nil && !ofDisk
}

// with appends a file, unless it is there under another name.
func (all logFiles) with(f logFile) logFiles {
	if f.File == nil || all.index(f.start) >= 0 {
		_ = f.Close() // a nil file only returns an error
		return all
	}
	return append(all, f)
}

func (all logFiles) index(at position) int {
	return slices.IndexFunc(all, func(f logFile) bool { return f.start.File == at.File })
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
