package snapshot

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"rekindle/agent/etcd/backup"
)

// headerSize covers the magic number of a tar archive, which is the last.
const headerSize = 262

// unpacked is a stream with the closers of its layers.
type unpacked struct {
	io.Reader
	closers []io.Closer
}

func (u *unpacked) Close() (err error) {
	for _, c := range u.closers {
		err = errors.Join(err, c.Close())
	}
	return err
}

// Read says what a decompressor's error means.
func (u *unpacked) Read(p []byte) (int, error) {
	n, err := u.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("it is damaged, or cannot be read to its end: %w: copy it again, or take another", err)
	}
	return n, err
}

// unpack recognises the compression by its first bytes, since names say little.
func unpack(packed io.ReadCloser) (io.ReadCloser, error) {
	u := &unpacked{closers: []io.Closer{packed}}
	in := bufio.NewReader(packed)
	header, _ := in.Peek(headerSize) // a short file is refused below

	var err error
	switch u.Reader = in; {
	case bytes.HasPrefix(header, []byte("\x1f\x8b")):
		u.Reader, err = gzip.NewReader(in)
	case bytes.HasPrefix(header, []byte("BZh")):
		u.Reader = bzip2.NewReader(in)
	case bytes.HasPrefix(header, []byte("\x28\xb5\x2f\xfd")):
		var decoder *zstd.Decoder
		if decoder, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1)); err == nil {
			u.Reader, u.closers = decoder, append(u.closers, decoder.IOReadCloser())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("it is damaged: %w: copy it again, or take another", err)
	}

	out := bufio.NewReader(u.Reader)
	u.Reader = out
	header, err = out.Peek(headerSize)
	if backup.IsSnapshot(header) {
		return u, nil
	}
	return nil, notASnapshot(header, err)
}

func notASnapshot(header []byte, err error) error {
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("it is truncated or damaged: %w: copy it again, or take another", err)
	case len(header) == 0:
		return errors.New("it is empty: take another with `etcdctl snapshot save`")
	case bytes.HasPrefix(header, []byte("\xfd7zXZ")):
		return errors.New("it is packed with xz: unpack it first")
	case bytes.HasPrefix(header, []byte("PK\x03\x04")), bytes.HasSuffix(header, []byte("ustar")):
		return errors.New("it is an archive: extract the snapshot first")
	case bytes.Contains(header, []byte(`"etcdVersion"`)):
		return errors.New("it only describes a backup: name the directory, or the " + managerData + " in it")
	}
	return errors.New("it is not a snapshot of etcd: take one with `etcdctl snapshot save`")
}
