package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"rekindle/internal/osfile"
)

// Dir is a store in a directory. It follows symlinks that stay inside the directory. A file lock makes compare-and-swap safe between
// processes on one host; on a network file system it is only as reliable as flock.
type Dir struct {
	root    string
	public  bool
	mode    fs.FileMode // of files
	tempDir string      // subdirectory for uploads in progress
}

// NewDir returns a store at path whose files only their owner can read. The directory must exist, so that an unmounted volume is not
// mistaken for a new store.
func NewDir(path string) *Dir { return &Dir{localPath(path), false, 0o600, uploadsDir} }

// NewPublicDir returns a store to publish to. Its files are world-readable, so a web server can serve them. The first write creates the
// directory; until then the store is empty.
func NewPublicDir(path string) *Dir { return &Dir{localPath(path), true, 0o644, publishingDir} }

// localPath converts the path of a dir:// URL, which has a slash before a drive of Windows.
func localPath(path string) string {
	if rest := strings.TrimPrefix(path, "/"); filepath.VolumeName(rest) != "" {
		path = rest
	}
	return filepath.Clean(path)
}

func (d *Dir) String() string {
	if filepath.VolumeName(d.root) != "" {
		return "dir:///" + filepath.ToSlash(d.root)
	}
	return "dir://" + d.root
}

// path returns the file path for writing key.
func (d *Dir) path(key string) (string, error) {
	if err := checkKey(key); err != nil {
		return "", fmt.Errorf("%s: %w", d, err)
	}
	return filepath.Join(d.root, filepath.FromSlash(key)), nil
}

// openRoot opens the directory as an os.Root, which confines all access to it.
func (d *Dir) openRoot() (*os.Root, error) {
	root, err := os.OpenRoot(d.root)
	if errors.Is(err, fs.ErrNotExist) && !d.public {
		return nil, fmt.Errorf("%w: %w", ErrNoStore, err)
	}
	return root, fileError(err)
}

// open opens a file to read.
func (d *Dir) open(key string) (*os.File, Blob, error) {
	if err := checkKey(key); err != nil {
		return nil, Blob{}, err
	}
	root, err := d.openRoot()
	if err != nil {
		return nil, Blob{}, err
	}
	defer root.Close()
	file, err := root.Open(filepath.FromSlash(key))
	if err != nil {
		return nil, Blob{}, fileError(err)
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = ErrAbsent // S3 has no directories, so treat them as absent here too
	}
	if err != nil {
		return nil, Blob{}, errors.Join(err, file.Close())
	}
	return file, blobOf(key, info), nil
}

// fileError maps a file system error to this package's errors.
func fileError(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return ErrAbsent
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: %w", ErrDenied, err)
	}
	return err
}

// Get implements Records.
func (d *Dir) Get(_ context.Context, key string) ([]byte, Version, error) {
	data, version, err := d.get(key)
	if err != nil {
		return nil, "", fmt.Errorf("%s/%s: %w", d, key, err)
	}
	return data, version, nil
}

// get reads a record. The version is its digest, because file timestamps are too coarse for records that change often.
func (d *Dir) get(key string) ([]byte, Version, error) {
	file, _, err := d.open(key)
	if err != nil {
		return nil, "", err
	}
	defer file.Close()
	data, err := readRecord(file)
	return data, Version(sha256Of(data)), err
}

// Put implements Records.
func (d *Dir) Put(ctx context.Context, key string, data []byte, was Version) (Version, error) {
	path, err := d.path(key)
	if err != nil {
		return "", err
	}
	if err := d.put(ctx, key, path, data, was); err != nil {
		return "", fmt.Errorf("%s/%s: %w", d, key, err)
	}
	return Version(sha256Of(data)), nil
}

func (d *Dir) put(ctx context.Context, key, path string, data []byte, was Version) error {
	unlock, err := d.lock()
	if err != nil {
		return err
	}
	defer unlock()
	_, current, err := d.get(key)
	if errors.Is(err, ErrAbsent) {
		current, err = "", nil
	}
	if err != nil {
		return err
	}
	if current != was {
		return ErrConflict
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fileError(err)
	}
	return fileError(osfile.WriteDurably(path, data, d.mode))
}

// lock excludes other writers. Writes are rare and take microseconds, so the wait needs no deadline. Publishers lock the directory itself,
// so they need no write permission on the agent's lock file and leave no publicly visible one behind.
func (d *Dir) lock() (unlock func(), err error) {
	var file *os.File
	if d.public {
		if err = os.MkdirAll(d.root, 0o755); err == nil {
			file, err = osfile.OpenToLock(d.root)
		}
	} else {
		file, err = os.OpenFile(filepath.Join(d.root, lockFile), os.O_CREATE|os.O_RDWR, 0o600)
	}
	if err != nil {
		return nil, fmt.Errorf("lock: %w", err)
	}
	if err := osfile.Lock(file, osfile.Exclusive); err != nil {
		return nil, errors.Join(fmt.Errorf("lock: %w", err), file.Close())
	}
	return func() { _ = file.Close() }, nil // closing releases the lock
}

// Internal files and directories, which listings exclude.
const (
	lockFile      = ".lock"
	uploadsDir    = ".uploads"
	publishingDir = ".publishing" // like uploadsDir, for a publisher, which may run as a different user than the agent
)

// All lists the files under prefix, by key. Its errors do not name the store.
func (d *Dir) All(ctx context.Context, prefix string) iter.Seq2[Blob, error] {
	return func(yield func(Blob, error) bool) {
		blobs, err := d.walk(ctx, prefix)
		if err != nil {
			yield(Blob{}, fmt.Errorf("list %q: %w", prefix, err))
			return
		}
		for _, blob := range blobs {
			if !yield(blob, nil) {
				return
			}
		}
	}
}

func (d *Dir) walk(ctx context.Context, prefix string) (blobs []Blob, err error) {
	root, err := d.openRoot()
	if err != nil {
		return nil, err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(key string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil && key != "." && errors.Is(err, fs.ErrNotExist):
			return nil // removed meanwhile
		case err != nil:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case key == uploadsDir, key == publishingDir, entry.IsDir() && key != "." && !strings.HasPrefix(key+"/", prefix) && !strings.HasPrefix(prefix, key+"/"):
			return fs.SkipDir
		case entry.IsDir(), key == lockFile, !strings.HasPrefix(key, prefix):
			return nil
		}
		info, err := root.Stat(filepath.FromSlash(key)) // follows a link, as open does
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && info.Mode().IsRegular() {
			blobs = append(blobs, blobOf(key, info))
		}
		return err
	})
	slices.SortFunc(blobs, byKey)
	return blobs, err
}

// blobOf describes a file as a Blob. The version is built from metadata that changes when the file is replaced.
func blobOf(key string, info fs.FileInfo) Blob {
	version := fmt.Sprintf("%x-%x", info.Size(), info.ModTime().UnixNano())
	if inode := osfile.IdentityOf(info).Inode; inode != 0 {
		version += fmt.Sprintf("-%x", inode)
	}
	return Blob{Key: key, Size: info.Size(), Modified: info.ModTime(), Version: Version(version)}
}

// List implements Records.
func (d *Dir) List(ctx context.Context, prefix string, limit int) ([]string, error) {
	return collectKeys(d, d.All(ctx, prefix), limit)
}

// Delete implements Records.
func (d *Dir) Delete(ctx context.Context, key string) error { return d.Remove(ctx, key) }

func readRecord(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, MaxRecord+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxRecord {
		return nil, fmt.Errorf("larger than %d bytes, the limit for a record", MaxRecord)
	}
	return data, nil
}
