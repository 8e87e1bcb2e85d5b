package host

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/internal/osfile"
)

// Entry describes the file, directory or link at a path.
type Entry = apply.Entry

// Stat returns the entry at p, or the zero Entry if p does not exist.
func (h *Host) Stat(p string) (Entry, error) {
	real, err := h.pathNoFollow(p)
	if err != nil {
		return Entry{}, err
	}
	info, err := os.Lstat(real)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return Entry{}, nil
	}
	if err != nil {
		return Entry{}, Explain(p, err)
	}
	link := ""
	if info.Mode().Type() == fs.ModeSymlink {
		if link, err = os.Readlink(real); err != nil {
			return Entry{}, Explain(p, err)
		}
		if real, err = h.Path(p); err != nil {
			return Entry{}, err
		}
		target, err := os.Lstat(real)
		if err != nil || !target.IsDir() {
			return Entry{Kind: apply.KindLink, Link: link}, nil
		}
		info = target
	}
	entry := entryOf(info)
	entry.Link = link
	if entry.Kind == apply.KindDir {
		entry.Empty, err = isEmptyDir(real)
	}
	return entry, Explain(p, err)
}

func entryOf(info fs.FileInfo) Entry {
	id := osfile.IdentityOf(info)
	entry := Entry{Mode: plan.Mode(id.Mode)}
	switch {
	case info.IsDir():
		entry.Kind = apply.KindDir
	case info.Mode().IsRegular():
		entry.Kind = apply.KindFile
		entry.Stamp = apply.Stamp{Size: info.Size(), MTime: info.ModTime().UnixNano(), CTime: id.Changed, Inode: id.Inode}
	default:
		entry.Kind = apply.KindOther
	}
	return entry
}

func isEmptyDir(dir string) (bool, error) {
	f, err := os.Open(dir)
	if err != nil {
		return false, err
	}
	defer f.Close()
	if _, err = f.Readdirnames(1); errors.Is(err, io.EOF) {
		return true, nil
	}
	return false, err
}

// Read reads a file.
func (h *Host) Read(p string) ([]byte, error) {
	real, err := h.Path(p)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(real)
	return data, Explain(p, err)
}

// List returns the sorted names in a directory, or nil if it does not exist.
func (h *Host) List(p string) ([]string, error) {
	real, err := h.Path(p)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(real)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, Explain(p, err)
}

// Sum returns the hex-encoded SHA-256 of a file.
func (h *Host) Sum(ctx context.Context, p string) (string, error) {
	real, err := h.Path(p)
	if err != nil {
		return "", err
	}
	f, err := os.Open(real)
	if err != nil {
		return "", Explain(p, err)
	}
	defer f.Close()
	hash := sha256.New()
	if err := copyContext(ctx, hash, f); err != nil {
		return "", Explain(p, err)
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

// copyBlock is how many bytes are copied between context checks.
const copyBlock = 64 << 20

// copyContext copies src to dst until EOF or until ctx is done. Between files, the kernel does the copying and shares blocks if the file
// system supports it.
func copyContext(ctx context.Context, dst io.Writer, src io.Reader) error {
	for {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if _, err := io.CopyN(dst, src, copyBlock); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
