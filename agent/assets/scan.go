package assets

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// reserved lists the top-level names that cannot be published, because the store or the agents use them. A directory that contains them
// is itself a store, or would expose data that only masters may read.
var reserved = []string{storekey.Manifest, storekey.Signature, labelDir, "objects", "pki", "etcd", "discovery", "nodes"}

// State that `rekindle mirror` keeps in its output directory. It is not published.
const (
	MirrorDir  = ".mirror"     // unfinished downloads
	MirrorLock = "mirror.lock" // what was downloaded, and from where
)

// scan builds the manifest of a directory. It follows symlinks that stay inside the directory.
func scan(ctx context.Context, from *sourceDir, report func(Progress)) (*Manifest, error) {
	generated, err := from.generatedObjects()
	if err != nil {
		return nil, err
	}

	m := &Manifest{Version: manifestVersion, Objects: generated}
	err = fs.WalkDir(from.root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = ctx.Err()
		}
		switch {
		case err != nil || path == "." || path == MirrorLock:
			return err
		case path == MirrorDir, entry.IsDir() && from.omit(path):
			return fs.SkipDir
		case from.omit(path):
			return nil
		}
		if slices.Contains(reserved, path) {
			return fmt.Errorf("%s: the store reserves this name; rename it, or publish another directory", path)
		}
		if entry.IsDir() {
			return nil
		}
		info, err := entry.Info()
		if entry.Type()&fs.ModeSymlink != 0 {
			info, err = from.root.Stat(filepath.FromSlash(path))
		}
		switch {
		case err != nil && entry.Type()&fs.ModeSymlink != 0:
			return fmt.Errorf("%s: the link is broken or points outside the directory; copy the file instead: %w", path, err)
		case err != nil:
			return err
		case !info.Mode().IsRegular():
			return fmt.Errorf("%s: not a regular file or a link to one; remove it", path)
		}
		m.Objects = append(m.Objects, Object{Path: path, Size: info.Size(), Chunks: make([]Chunk, chunkCount(info.Size()))})
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(m.Objects) > MaxFiles { // before they are hashed
		return nil, fmt.Errorf("%d files, more than %d: put some into an archive", len(m.Objects), MaxFiles)
	}
	slices.SortFunc(m.Objects, byPath)
	if err := hashAll(ctx, from, m.Objects, StartPhase(report, "hash", m.Total())); err != nil {
		return nil, err
	}
	return m, m.check()
}

// Scan returns the manifest that Publish would write for options, without its serial. It makes no request.
func Scan(ctx context.Context, options PublishOptions) (*Manifest, error) {
	from, err := openSourceDir(options)
	if err != nil {
		return nil, err
	}
	defer from.root.Close()
	return scan(ctx, from, options.Progress)
}

// Total returns the size of all objects, in bytes.
func (m *Manifest) Total() (total int64) {
	for _, o := range m.Objects {
		total += o.Size
	}
	return total
}

// hashAll fills in the digests, using all cores. An object's own digest must be computed sequentially; its chunks are hashed in parallel.
func hashAll(ctx context.Context, from *sourceDir, objects []Object, report func(int64)) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	run := func(path string, work func(f *os.File) error) {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			f, err := from.open(path)
			if err != nil {
				return err
			}
			return errors.Join(work(f), f.Close())
		})
	}
	for i := range objects {
		o := &objects[i]
		if len(o.Chunks) == 1 { // most files are small, and opening one costs more than hashing it
			run(o.Path, func(f *os.File) error { return cmp.Or(hashChunks(ctx, f, o, 0, 1, report), hashObject(ctx, f, o)) })
			continue
		}

		run(o.Path, func(f *os.File) error { return hashObject(ctx, f, o) })
		for c := 0; c < len(o.Chunks); c += chunksPerRequest {
			run(o.Path, func(f *os.File) error {
				return hashChunks(ctx, f, o, c, min(c+chunksPerRequest, len(o.Chunks)), report)
			})
		}
	}
	return group.Wait()
}

func hashObject(ctx context.Context, f *os.File, o *Object) error {
	before, err := f.Stat()
	if err != nil {
		return err
	}
	h := sha256.New()
	if err := hashRange(ctx, f, 0, o.Size, h); err != nil {
		return fmt.Errorf("%s: %w", o.Path, err)
	}
	after, err := f.Stat()
	if err != nil {
		return err
	}
	if after.Size() != o.Size || !after.ModTime().Equal(before.ModTime()) {
		return fmt.Errorf("%s: %w while it was read; publish when nothing writes to it", o.Path, store.ErrConflict)
	}
	o.SHA256 = sum(h)
	return nil
}

func hashChunks(ctx context.Context, f *os.File, o *Object, from, to int, report func(int64)) error {
	one, two := bySHA256.new(), byBLAKE3.new()
	for i := from; i < to; i++ {
		one.Reset()
		two.Reset()
		offset, length := chunkSpan(o.Size, i)
		if err := hashRange(ctx, f, offset, length, one, two); err != nil {
			return fmt.Errorf("%s: %w", o.Path, err)
		}
		o.Chunks[i] = Chunk{SHA256: sum(one), BLAKE3: sum(two)}
		report(length)
	}
	return nil
}

func hashRange(ctx context.Context, f io.ReaderAt, offset, length int64, hashes ...io.Writer) error {
	from := &ctxReader{ctx, io.NewSectionReader(f, offset, length)}
	n, err := io.CopyBuffer(struct{ io.Writer }{io.MultiWriter(hashes...)}, from, make([]byte, max(1, min(length, bufferSize))))
	if err == nil && n != length {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// ctxReader is a reader that fails once ctx ends.
type ctxReader struct {
	ctx context.Context
	r   io.Reader
}

func (c *ctxReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
