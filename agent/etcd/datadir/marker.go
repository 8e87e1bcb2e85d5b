package datadir

import (
	"bytes"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"sigs.k8s.io/json"

	"rekindle/internal/osfile"
)

// maxMarker limits the size of a marker file. Real markers are far smaller.
const maxMarker = 64 << 10

// ParseMarker parses a marker strictly: an unknown, missing or duplicate field is an error. A marker has no format
// version, so a new field is the only way to keep an agent away from data that it would misread.
func ParseMarker(data []byte) (*Marker, error) {
	var m Marker
	strictErrs, err := json.UnmarshalStrict(data, &m)
	if err == nil && len(strictErrs) > 0 {
		err = strictErrs[0]
	}
	if err != nil {
		return nil, err
	}
	return &m, m.check()
}

func (m Marker) check() error {
	switch {
	case m.UID == "":
		return errors.New("uid is missing")
	case m.Generation < 1:
		return fmt.Errorf("generation is %d: must be at least 1", m.Generation)
	case m.Member == "":
		return errors.New("member is missing")
	case m.Token == "":
		return errors.New("token is missing")
	}
	return nil
}

// ReadMarker returns the marker of a member's directory, or nil if there is none. A damaged marker is an error, because only the operator
// can then identify the data.
func ReadMarker(dir string) (*Marker, error) {
	raw, err := readSmall(MarkerPath(dir), maxMarker)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	m, err := ParseMarker(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: restore the file, or move it and the data beside it away", MarkerPath(dir), err)
	}
	return m, nil
}

// WriteMarker replaces the marker atomically. Once it returns, the new marker survives a power failure.
func WriteMarker(dir string, m Marker) error {
	if err := m.check(); err != nil {
		return fmt.Errorf("%s: %w", MarkerPath(dir), err)
	}
	data, err := stdjson.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return osfile.WriteDurably(MarkerPath(dir), append(data, '\n'), 0o600)
}

// currentMarker returns the marker of the data in Data. It ignores a marker that an interrupted SetAside left behind, which it
// recognises by the identical copy in the newest aside directory.
func currentMarker(dir string) (*Marker, error) {
	m, err := ReadMarker(dir)
	if m == nil || err != nil {
		return nil, err
	}
	stale, err := staleMarker(dir)
	if stale || err != nil {
		return nil, err
	}
	return m, nil
}

// staleMarker reports whether the marker belongs to data that was set aside.
func staleMarker(dir string) (bool, error) {
	if there, err := exists(Data(dir)); there || err != nil {
		return false, err
	}
	last, err := newestAside(dir)
	if last == "" || err != nil {
		return false, err
	}
	here, err := readSmall(MarkerPath(dir), maxMarker)
	if err != nil {
		return false, ignoreAbsent(err)
	}
	there, err := readSmall(MarkerPath(last), maxMarker)
	if err != nil {
		return false, ignoreAbsent(err)
	}
	return bytes.Equal(here, there), nil
}
