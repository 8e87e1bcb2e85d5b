package assets

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"rekindle/agent/status/reasons"
)

// Limits bounds the unpacked contents of an archive.
type Limits struct {
	Bytes   int64 // of all files together; default 8 GiB
	Entries int   // files, directories and links; default 100,000
}

// Unpack extracts a plain, gzip or zstd tar archive into dir, which must exist and be empty. The caller cleans up after an error, and
// syncs the tree and moves it into place after success.
//
// Paths and links that escape dir, absolute links, devices, and archives that exceed limits are rejected with reasons.AssetCorrupt.
// Owners and set-id bits are not preserved.
func Unpack(ctx context.Context, archive, dir string, limits Limits) error {
	limits.Bytes, limits.Entries = cmp.Or(limits.Bytes, 8<<30), cmp.Or(limits.Entries, 100_000)
	err := unpack(ctx, archive, dir, limits)
	if errors.Is(err, errRefused) {
		err = reasons.Fail(reasons.AssetCorrupt, "repack the archive without it, and publish again", err)
	}
	if err != nil {
		return fmt.Errorf("unpack %s: %w", archive, err)
	}
	return nil
}

func unpack(ctx context.Context, archive, dir string, limits Limits) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	plain, err := Decompress(&ctxReader{ctx, f})
	if err != nil {
		return err
	}
	defer plain.Close()
	return untar(plain, root, limits)
}

// Decompress reads gzip, zstd or plain data. It detects the format from the magic bytes, since file names are unreliable.
func Decompress(r io.Reader) (io.ReadCloser, error) {
	buffered := bufio.NewReaderSize(r, bufferSize)
	magic, err := buffered.Peek(4)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	switch {
	case bytes.HasPrefix(magic, []byte{0x1f, 0x8b}):
		return gzip.NewReader(buffered)
	case bytes.Equal(magic, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		d, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(128<<20))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	}
	return io.NopCloser(buffered), nil
}
