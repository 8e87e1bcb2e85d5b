package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"syscall"

	"rekindle/agent/plan"
	"rekindle/internal/osfile"
)

// Mkdir creates a directory if needed and sets its mode.
func (h *Host) Mkdir(p string, mode plan.Mode) error {
	real, err := h.pathNoFollow(p)
	if err != nil {
		return err
	}
	if err := os.Mkdir(real, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return Explain(p, err)
	}
	return h.Chmod(p, mode)
}

// Chmod sets the mode of a file or directory.
func (h *Host) Chmod(p string, mode plan.Mode) error {
	real, err := h.Path(p)
	if err != nil {
		return err
	}
	if err := os.Chmod(real, osfile.Mode(uint32(mode))); err != nil {
		return Explain(p, err)
	}
	return nil
}

// MkdirAll creates a directory and any missing parents with mode 0755, regardless of the umask.
func (h *Host) MkdirAll(p string) error {
	real, err := h.Path(p)
	if err != nil || real == h.root {
		return err
	}
	if info, err := os.Stat(real); err == nil && info.IsDir() {
		return nil
	}
	if err := h.MkdirAll(parent(p)); err != nil {
		return err
	}
	if err := os.Mkdir(real, 0o755); err != nil {
		if info, err := os.Stat(real); err == nil && info.IsDir() { // created concurrently
			return nil
		}
		return Explain(p, err)
	}
	return Explain(p, os.Chmod(real, 0o755))
}

// Remove removes a file, a link or an empty directory. A directory that is not empty stays, without an error.
func (h *Host) Remove(p string) error {
	real, err := h.pathNoFollow(p)
	if err != nil || isAbsent(real) {
		return err
	}
	if real == h.root {
		return fmt.Errorf("path %q: is the root", p)
	}
	err = os.Remove(real)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTEMPTY) {
		return nil
	}
	return Explain(p, err)
}

// RemoveAll removes a directory and its contents. Use it only on directories that the agent owns.
func (h *Host) RemoveAll(p string) error {
	real, err := h.pathNoFollow(p)
	if err != nil || isAbsent(real) {
		return err
	}
	if real == h.root {
		return fmt.Errorf("path %q: is the root", p)
	}
	return Explain(p, os.RemoveAll(real))
}

// Link creates or replaces a symbolic link.
func (h *Host) Link(target, p string) error {
	if err := h.MkdirAll(path.Dir(p)); err != nil {
		return err
	}
	real, err := h.pathNoFollow(p)
	if err != nil {
		return err
	}
	if info, err := os.Lstat(real); err == nil && info.Mode().Type() != fs.ModeSymlink {
		return fmt.Errorf("%s: exists and is not a symbolic link (move it away: mv %[1]s %[1]s.aside)", p)
	}
	if err := os.Remove(real); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Explain(p, err)
	}
	return Explain(p, os.Symlink(target, real))
}
