package osfile

import (
	"bytes"
	"io"
	"os"
)

// Tail reads the whole lines among the last bytes of a file.
func Tail(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	if info, err := f.Stat(); err == nil && info.Size() > int64(limit) {
		if _, err := f.Seek(-int64(limit)-1, io.SeekEnd); err != nil {
			return nil, err
		}
	}
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	return LastLines(data, limit), err
}

// LastLines cuts data to a limit at the start of a line, because secret.Mask would not recognise the rest of a secret.
func LastLines(data []byte, limit int) []byte {
	if len(data) <= limit {
		return data
	}
	_, rest, _ := bytes.Cut(data[len(data)-limit:], []byte("\n"))
	return rest
}
