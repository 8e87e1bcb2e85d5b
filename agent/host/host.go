package host

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
)

// Host accesses a machine's files. Its methods take absolute paths and resolve them below the root.
type Host struct{ root string }

// RootEnv names the variable that passes the root directory to the units of a simulated node.
const RootEnv = "REKINDLE_ROOT"

// New returns a Host that treats the directory root as "/".
func New(root string) *Host {
	if abs, err := filepath.Abs(root); err == nil {
		root = abs
	}
	if real, err := filepath.EvalSymlinks(root); err == nil {
		root = real
	}
	return &Host{root}
}

// Root returns the directory that the machine sees as "/".
func (h *Host) Root() string { return h.root }

// Simulated reports whether the root is a directory of another machine: a node of the lab, or an image that is being built. The
// processes, network and disks are then not its own, and must be left alone.
func (h *Host) Simulated() bool { return h.root != "/" }

// Path resolves p to a real path. Symlinks are followed as in a chroot: a link to /run leads to <root>/run, and ".." cannot escape
// the root. The path must be valid but need not exist.
func (h *Host) Path(p string) (string, error) { return h.resolve(p, true) }

// pathNoFollow is like Path but does not follow a symlink in the last element.
func (h *Host) pathNoFollow(p string) (string, error) { return h.resolve(p, false) }

// maxLinks is the kernel's limit.
const maxLinks = 40

func (h *Host) resolve(p string, follow bool) (string, error) {
	if !path.IsAbs(p) || strings.ContainsRune(p, 0) {
		return "", fmt.Errorf("path %q: not absolute", p)
	}
	for depth, rest := 0, p; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		switch name {
		case "", ".":
			continue
		case "..":
			depth--
		default:
			depth++
		}
		if depth < 0 {
			return "", fmt.Errorf("path %q: leads out of the root", p)
		}
	}
	done, rest := "/", p
	for links := 0; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(strings.TrimLeft(rest, "/"), "/")
		switch name {
		case "", ".":
			continue
		case "..":
			done = path.Dir(done)
			continue
		}
		next := path.Join(done, name)
		if !follow && strings.Trim(rest, "/.") == "" {
			done = next
			continue
		}
		target, err := os.Readlink(filepath.Join(h.root, next))
		switch {
		case err == nil:
			if links++; links > maxLinks {
				return "", fmt.Errorf("path %s: %w", p, syscall.ELOOP)
			}
			if path.IsAbs(target) {
				done = "/"
			}
			rest = target + "/" + rest
		case errors.Is(err, syscall.EINVAL), errors.Is(err, os.ErrNotExist): // not a symlink, or does not exist yet
			done = next
		case errors.Is(err, syscall.ENOTDIR):
			return "", fmt.Errorf("path %s: %s is not a directory (move it away: mv %[2]s %[2]s.aside)", p, done)
		default:
			return "", Explain(p, err)
		}
	}
	return filepath.Join(h.root, done), nil
}
