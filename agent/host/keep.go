package host

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"rekindle/agent/apply"
)

// Keep gives the file or link at p a second name, which it returns. A hard link needs no space, and preserves the owner, attributes and
// labels that the agent's sandbox could not set. It cannot leave its mount, so it lies in the outermost directory of that mount which
// the agent may write. The same label and path give the same name.
func (h *Host) Keep(ctx context.Context, p, label string) (kept string, err error) {
	name := fmt.Sprintf("%s-%.12x", label, sha256.Sum256([]byte(p)))

	dir := "/"
	for element := range strings.SplitSeq(path.Dir(p), "/") {
		dir = path.Join(dir, element)
		if !apply.MayWrite(dir) && dir != path.Dir(p) {
			continue
		}

		kept = path.Join(dir, apply.KeptDir, name)
		err = h.Mkdir(path.Dir(kept), 0o700)
		if err == nil {
			err = h.hardLink(p, kept)
		}
		if err == nil {
			return kept, h.Sync(ctx, path.Dir(kept), dir)
		}
		_ = h.Remove(path.Dir(kept)) // the link's error says more
	}
	return "", fmt.Errorf("keep %s: %w", p, err)
}

func (h *Host) hardLink(p, to string) error {
	from, errFrom := h.pathNoFollow(p)
	real, errTo := h.pathNoFollow(to)
	if err := errors.Join(errFrom, errTo, h.Remove(to)); err != nil {
		return err
	}
	return Explain(p, os.Link(from, real))
}

// PutBack atomically makes p the entry that Keep has kept, which stays kept. It does nothing if that is gone, or at p already.
func (h *Host) PutBack(ctx context.Context, kept, p string) (changed bool, err error) {
	from, errFrom := h.pathNoFollow(kept)
	to, errTo := h.pathNoFollow(p)
	if err := errors.Join(errFrom, errTo); err != nil {
		return false, err
	}

	was, err := os.Lstat(from)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	is, _ := os.Lstat(to) // nil if nothing is there
	if err != nil || os.SameFile(was, is) {
		return false, Explain(kept, err)
	}

	if err := errors.Join(h.MkdirAll(path.Dir(p)), h.hardLink(kept, kept+"~")); err != nil {
		return false, err
	}
	_, err = h.Write(ctx, File{Path: p, From: from + "~", Move: true})
	return err == nil, errors.Join(err, h.Remove(kept+"~"))
}
