package bake

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"rekindle/agent/apply"
	"rekindle/agent/host"
)

// Leftover is something in an image that must not be there.
type Leftover struct {
	Path   string
	Why    string
	Remedy string // a command
	rule   *rule
}

// String formats the leftover as one line.
func (l Leftover) String() string { return fmt.Sprintf("%s: %s (%s)", l.Path, l.Why, l.Remedy) }

// leftovers returns the paths that match the rules, ordered by rule and then by path.
func leftovers(h *host.Host, keep []string) ([]Leftover, error) {
	booted := !h.Simulated()
	var found []Leftover
	var paths []string // paths found so far
	for i := range rules {
		r := &rules[i]
		if r.Booted && booted {
			continue
		}
		for _, pattern := range r.Paths {
			candidates, err := expand(h, pattern)
			if err != nil {
				return nil, err
			}
			for _, p := range candidates {
				if slices.Contains(r.Skip, p) || within(p, keep) || within(p, paths) {
					continue
				}
				applies, err := r.applies(h, p)
				if err != nil {
					return nil, err
				}
				if applies {
					paths = append(paths, p)
					found = append(found, Leftover{Path: p, Why: r.Why, Remedy: r.remedy(p), rule: r})
				}
			}
		}
	}
	return append(found, bootLeftovers(h)...), nil
}

// applies reports whether the entry at p is a leftover.
func (r *rule) applies(h *host.Host, p string) (bool, error) {
	is, err := h.Stat(p)
	if err != nil || r.Regular && is.Kind != apply.KindFile {
		return false, err
	}
	if !r.Empty {
		return true, nil
	}
	data, err := h.Read(p)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	text := strings.TrimSpace(string(data))
	return text != "" && text != "uninitialized", err
}

func (r *rule) remedy(p string) string {
	switch {
	case r.Node:
		return "bake a machine that has never been a node, or pass --keep " + p
	case r.Empty:
		return "truncate --size=0 " + p
	}
	return "rm -rf " + p + ", or pass --keep " + p
}

// within reports whether p is, or is below, one of paths.
func within(p string, paths []string) bool {
	return slices.ContainsFunc(paths, func(k string) bool { return p == k || strings.HasPrefix(p, strings.TrimSuffix(k, "/")+"/") })
}

// expand returns the sorted paths that match pattern. Links are not followed below the first wildcard.
func expand(h *host.Host, pattern string) ([]string, error) {
	paths := []string{"/"}
	for element := range strings.SplitSeq(strings.TrimPrefix(pattern, "/"), "/") {
		var next []string
		for _, dir := range paths {
			more, err := matches(h, dir, element)
			if err != nil {
				return nil, err
			}
			next = append(next, more...)
		}
		paths = next
	}
	return paths, nil
}

func matches(h *host.Host, dir, element string) ([]string, error) {
	if element == "**" {
		return filesBelow(h, dir)
	}
	real, err := h.Path(dir)
	if err != nil {
		return nil, err
	}
	if skip, err := volatile(h.Root(), real); err != nil || skip {
		return nil, ignoreNotExist(err)
	}
	names, err := os.ReadDir(real)
	if errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	var paths []string
	for _, entry := range names {
		if ok, err := path.Match(element, entry.Name()); err != nil {
			return nil, err
		} else if ok {
			paths = append(paths, path.Join(dir, entry.Name()))
		}
	}
	return paths, ignoreNotExist(err)
}

// filesBelow returns every file and link below dir.
func filesBelow(h *host.Host, dir string) ([]string, error) {
	top, err := h.Path(dir)
	if err != nil {
		return nil, err
	}
	var paths []string
	err = filepath.WalkDir(top, func(real string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return ignoreNotExist(err)
		}
		paths = append(paths, path.Join(dir, strings.TrimPrefix(real, top)))
		return nil
	})
	return paths, err
}

// volatile reports whether a directory is on a tmpfs or a kernel file system, and so not part of the image.
func volatile(root, real string) (bool, error) {
	other, err := otherFileSystem(root, real)
	if err != nil || !other {
		return false, err
	}
	var st unix.Statfs_t
	if err := unix.Statfs(real, &st); err != nil {
		return false, &fs.PathError{Op: "statfs", Path: real, Err: err}
	}
	switch st.Type {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC, unix.PROC_SUPER_MAGIC, unix.SYSFS_MAGIC, unix.DEVPTS_SUPER_MAGIC, unix.CGROUP2_SUPER_MAGIC:
		return true, nil
	}
	return false, nil
}
