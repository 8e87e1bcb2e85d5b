package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"rekindle/internal/osfile"
	"rekindle/internal/stall"
)

// Upload implements Blobs. It also removes temporary files left by killed processes.
func (d *Dir) Upload(ctx context.Context, key string, r io.Reader) (Blob, error) {
	path, err := d.path(key)
	if err != nil {
		return Blob{}, err
	}
	if _, err = os.Lstat(path); err == nil {
		return Blob{}, fmt.Errorf("%s/%s: %w", d, key, ErrConflict)
	}
	blob, err := d.upload(ctx, key, path, r, os.Link)
	if errors.Is(err, fs.ErrExist) {
		return Blob{}, fmt.Errorf("%s/%s: %w", d, key, ErrConflict)
	}
	if err != nil {
		return Blob{}, fmt.Errorf("%s/%s: upload: %w", d, key, err)
	}
	return blob, nil
}

// upload writes a temporary file, then calls link to give it its final path.
func (d *Dir) upload(ctx context.Context, key, path string, r io.Reader, link func(from, to string) error) (Blob, error) {
	file, err := d.createTemp()
	if err != nil {
		return Blob{}, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	ctx, watch := stall.Start(ctx, stallTimeout, errStalled)
	defer watch.Stop()
	if err := receive(ctx, file, split(ctx, r, watch)); err != nil {
		return Blob{}, withCause(ctx, err)
	}
	info, err := file.Stat()
	if err != nil {
		return Blob{}, err
	}
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return Blob{}, err
	}
	if err := link(file.Name(), path); err != nil {
		return Blob{}, err
	}
	return blobOf(key, info), osfile.Sync(dir)
}

// createTemp creates a temporary file that is locked while open, and removes any that are no longer locked.
func (d *Dir) createTemp() (*os.File, error) {
	unlock, err := d.lock()
	if err != nil {
		return nil, err
	}
	defer unlock()
	dir := filepath.Join(d.root, d.tempDir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if err := removeIfUnlocked(filepath.Join(dir, entry.Name())); err != nil {
			return nil, err
		}
	}
	file, err := osfile.CreateTemp(dir)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(file.Chmod(d.mode), osfile.Lock(file, osfile.Exclusive)); err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(file.Name()))
	}
	return file, nil
}

func removeIfUnlocked(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	err = osfile.TryLock(file, osfile.Exclusive)
	file.Close() // Windows removes no open file
	switch {
	case errors.Is(err, osfile.ErrLocked):
		return nil
	case err != nil:
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// receive writes the parts to file in order and syncs it.
func receive(ctx context.Context, file *os.File, parts *parts) error {
	for {
		next, err := parts.next(ctx)
		if err != nil {
			return err
		}
		if _, err := file.Write(next.data); err != nil {
			return err
		}
		if next.last {
			return file.Sync()
		}
		parts.done(next)
	}
}

// Stat returns a file's metadata. Its errors name neither the directory nor the key.
func (d *Dir) Stat(_ context.Context, key string) (Blob, error) {
	file, blob, err := d.open(key)
	if err != nil {
		return Blob{}, err
	}
	return blob, file.Close()
}

// Open implements Blobs.
func (d *Dir) Open(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	body, err := d.Read(ctx, key, Range{Offset: offset, Length: length})
	if err != nil {
		return nil, fmt.Errorf("%s/%s: %w", d, key, err)
	}
	return body, nil
}

// Read is like Open, but can require a version. Its errors name neither the directory nor the key.
func (d *Dir) Read(_ context.Context, key string, r Range) (io.ReadCloser, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	file, blob, err := d.open(key)
	if err != nil {
		return nil, err
	}
	switch {
	case r.Version != "" && r.Version != blob.Version:
		return nil, errors.Join(ErrConflict, file.Close())
	case r.Offset+r.Length > blob.Size || r.Offset > 0 && r.Offset == blob.Size:
		err := fmt.Errorf("%w: %d bytes from %d of %d", ErrShort, r.Length, r.Offset, blob.Size)
		return nil, errors.Join(err, file.Close())
	case r.Length == 0:
		r.Length = blob.Size - r.Offset
	}
	return struct {
		io.Reader
		io.Closer
	}{&exactReader{io.NewSectionReader(file, r.Offset, r.Length), r.Length}, file}, nil
}

// exactReader returns io.ErrUnexpectedEOF if the input ends before left bytes, as when a file is truncated during a read.
type exactReader struct {
	io.Reader
	left int64
}

// Read implements io.Reader.
func (w *exactReader) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if w.left -= int64(n); errors.Is(err, io.EOF) && w.left > 0 {
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// Blobs implements Blobs.
func (d *Dir) Blobs(ctx context.Context, prefix string) ([]Blob, error) {
	return collect(d, d.All(ctx, prefix))
}

// Trace implements Blobs. A directory keeps no history, so only existing files count.
func (d *Dir) Trace(ctx context.Context, prefix string) (bool, error) {
	blobs, err := d.Blobs(ctx, prefix)
	return len(blobs) > 0, err
}

// Remove implements Blobs.
func (d *Dir) Remove(_ context.Context, key string) error {
	if err := checkKey(key); err != nil {
		return fmt.Errorf("%s: %w", d, err)
	}
	root, err := d.openRoot()
	if err == nil {
		defer root.Close()
		err = fileError(root.Remove(filepath.FromSlash(key)))
	}
	switch {
	case errors.Is(err, ErrDenied):
		return fmt.Errorf("%s/%s: %w: %w", d, key, ErrLocked, err)
	case err != nil && !errors.Is(err, ErrAbsent):
		return fmt.Errorf("%s/%s: %w", d, key, err)
	}
	return nil
}

// RemoveAll implements Blobs.
func (d *Dir) RemoveAll(ctx context.Context, keys []string) (int, error) {
	for n, key := range keys {
		if err := d.Remove(ctx, key); err != nil {
			return n, err
		}
	}
	return len(keys), nil
}
