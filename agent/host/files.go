package host

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/apply"
	"rekindle/internal/osfile"
)

// File is a file to be written.
type File = apply.File

// maxConcurrentSyncs lets the file system batch commits. On ext4, 60 small files took 16 to 35 ms, against 30 to 43 ms sequentially.
const maxConcurrentSyncs = 16

// scannedDirs are directories in which another program reads every file, so they must not hold temporary files.
var scannedDirs = []string{"/etc/kubernetes/manifests"}

// Write replaces files atomically. It stages and syncs all files, renames them, and syncs their directories, so readers see either the
// old or the new content, even after a power loss. Unchanged files are skipped. A symlink is replaced rather than followed. An empty
// directory, such as the container runtime creates for a missing mount source, is replaced too. Write returns the changed paths, even
// on error.
func (h *Host) Write(ctx context.Context, files ...File) (written []string, err error) {
	staged, err := h.Stage(ctx, files...)
	if err != nil {
		return nil, err
	}

	var dirs []string
	defer func() { err = errors.Join(err, h.Sync(context.WithoutCancel(ctx), dirs...)) }()
	for _, f := range staged {
		if err := h.rename(f); err != nil {
			h.discard(files)
			return written, Explain(f.Path, err)
		}
		written = append(written, f.Path)
		if dir := path.Dir(f.Path); !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return written, nil
}

// Stage is the first half of Write. It writes the temporary files, and returns the moves with which Write puts them in place. Files that
// are up to date get none. After an error no temporary file is left.
func (h *Host) Stage(ctx context.Context, files ...File) ([]File, error) {
	moves := make([]File, len(files))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentSyncs)
	for i, f := range files {
		group.Go(func() (err error) {
			moves[i], err = h.stage(ctx, f)
			return err
		})
	}

	if err := group.Wait(); err != nil {
		h.discard(files)
		return nil, err
	}
	return slices.DeleteFunc(moves, func(f File) bool { return !f.Move }), nil
}

// stage returns the move that puts a file in place, or the zero value if the file is up to date.
func (h *Host) stage(ctx context.Context, f File) (File, error) {
	real, err := h.pathNoFollow(f.Path)
	if err != nil || f.Move {
		return f, err
	}
	if f.From == "" && upToDate(real, f) {
		return File{}, nil
	}

	temp, err := h.temp(f.Path)
	if err != nil {
		return File{}, err
	}
	return File{Path: f.Path, Mode: f.Mode, From: temp, Move: true}, Explain(f.Path, fill(ctx, temp, f))
}

// discard removes the temporary files of a write that has failed.
func (h *Host) discard(files []File) {
	for _, f := range files {
		_ = h.Sweep(f.Path) // the write's own error says more
	}
}

func upToDate(real string, f File) bool {
	info, err := os.Lstat(real)
	if err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(f.Content)) || entryOf(info).Mode != f.Mode {
		return false
	}
	content, err := os.ReadFile(real)
	return err == nil && bytes.Equal(content, f.Content)
}

// fill writes the temporary file. It is private until it is complete.
func fill(ctx context.Context, temp string, f File) (err error) {
	if !isAbsent(temp) {
		if err := os.Remove(temp); err != nil {
			return err
		}
	}
	out, err := os.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // O_EXCL follows no link
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if f.From != "" {
		in, err := os.Open(f.From)
		if err != nil {
			return err
		}
		defer in.Close()
		if err := copyContext(ctx, out, in); err != nil {
			return err
		}
	} else if _, err := out.Write(f.Content); err != nil {
		return err
	}
	if err := out.Chmod(osfile.Mode(uint32(f.Mode))); err != nil { // bypasses the umask; must follow the write, which clears setuid
		return err
	}
	if f.DeferSync {
		return nil
	}
	return out.Sync()
}

// rename puts a staged file in its place.
func (h *Host) rename(f File) error {
	real, err := h.pathNoFollow(f.Path)
	if err != nil {
		return err
	}

	if strings.HasSuffix(f.From, tempSuffix) { // it may have been staged long ago, and a manifest's time says which pods are older
		if err := os.Chtimes(f.From, time.Time{}, time.Now()); err != nil {
			return err
		}
	}

	err = os.Rename(f.From, real)
	if errors.Is(err, syscall.EISDIR) || errors.Is(err, syscall.EEXIST) || errors.Is(err, syscall.ENOTEMPTY) {
		if rmdir := syscall.Rmdir(real); rmdir != nil {
			return fmt.Errorf("expected a file, found a directory (move it away: mv %s %[1]s.aside)", f.Path)
		}
		err = os.Rename(f.From, real)
	}
	return err
}

const tempSuffix = ".rekindle"

// temp returns the temporary path for p. Using p's directory gives it the same file system and security label. The name is
// deterministic, so that the file can be found after a crash.
func (h *Host) temp(p string) (string, error) {
	dir := path.Dir(p)
	if slices.Contains(scannedDirs, dir) {
		dir = path.Dir(dir)
	}
	real, err := h.Path(dir)
	if err != nil {
		return "", err
	}
	name := "." + path.Base(p) + tempSuffix
	if len(name) > 255 {
		sum := sha256.Sum256([]byte(name))
		name = "." + hex.EncodeToString(sum[:]) + tempSuffix
	}
	return filepath.Join(real, name), nil
}

// Sweep removes the temporary files left by an interrupted Write of these paths.
func (h *Host) Sweep(paths ...string) error {
	var errs []error
	for _, p := range paths {
		temp, err := h.temp(p)
		if err != nil || isAbsent(temp) {
			continue // an error means that the directory was removed or replaced, so the temporary file is gone too
		}
		if err := os.Remove(temp); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, Explain(p, err))
		}
	}
	return errors.Join(errs...)
}

// isAbsent reports whether nothing is at a real path. A read-only file system refuses to remove even that.
func isAbsent(real string) bool {
	_, err := os.Lstat(real)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// Sync fsyncs the given paths: directories, or files written with DeferSync. It skips paths that do not exist.
func (h *Host) Sync(ctx context.Context, paths ...string) error {
	var group errgroup.Group
	group.SetLimit(maxConcurrentSyncs)
	for _, p := range paths {
		group.Go(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			real, err := h.Path(p)
			if err != nil {
				return err
			}
			err = osfile.Sync(real)
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) {
				return nil // some file systems neither support nor need an fsync of a directory
			}
			return Explain(p, err)
		})
	}
	return group.Wait()
}
