package images

import (
	"archive/tar"
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Layer is the file system of an image, by path without a leading slash.
type Layer struct {
	files map[string]string // source file on the host
	links map[string]string
	texts map[string]string
	modes map[string]int64 // of files that are not 0755
	dirs  map[string]int64 // mode

	lowPorts string // the program that has CAP_NET_BIND_SERVICE
}

// NewLayer returns a layer with the basic files and directories that programs expect.
func NewLayer() *Layer {
	return &Layer{files: map[string]string{}, links: map[string]string{}, modes: map[string]int64{}, texts: map[string]string{
		"etc/passwd":        "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n",
		"etc/group":         "root:x:0:\nnogroup:x:65534:\n",
		"etc/nsswitch.conf": "hosts: files dns\n",
	}, dirs: map[string]int64{"tmp": 0o1777, "run": 0o755, "root": 0o700, "etc": 0o755}}
}

// Add puts a file at a path.
func (l *Layer) Add(path, from string) error {
	if _, err := os.Stat(from); err != nil {
		return err
	}
	l.files[path] = from
	return nil
}

// Mode overrides a file's default mode of 0755.
func (l *Layer) Mode(path string, mode int64) { l.modes[path] = mode }

// AllowLowPorts does what `setcap cap_net_bind_service=+ep` does to a program. It then starts only in a container that has that capability.
func (l *Layer) AllowLowPorts(path string) { l.lowPorts = path }

// bindService is that capability as an extended attribute: struct vfs_cap_data in revision 2, effective, with bit 10 permitted.
const bindService = "\x01\x00\x00\x02" + "\x00\x04\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"

// Text sets the content of the file at path.
func (l *Layer) Text(path, text string) { l.texts[path] = text }

// Dir makes a directory with a mode.
func (l *Layer) Dir(path string, mode int64) { l.dirs[path] = mode }

// Link puts a symbolic link at a path.
func (l *Layer) Link(path, to string) { l.links[path] = to }

// From returns the source file or link target for path, or "" if it has neither.
func (l *Layer) From(path string) string { return cmp.Or(l.files[path], l.links[path]) }

// libraries are where Debian keeps shared libraries.
var libraries = []string{"usr/lib/x86_64-linux-gnu", "usr/lib/aarch64-linux-gnu", "usr/lib", "lib64", "usr/lib64"}

// Take adds files from a Debian tree at their original paths, along with symlink targets and required shared libraries. Directories are
// added recursively. trees are the tree's layers, uppermost first.
func (l *Layer) Take(trees []string, paths ...string) error {
	for _, path := range paths {
		if err := l.take(trees, path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func (l *Layer) take(trees []string, path string) error {
	path = merged(path)
	if l.files[path] != "" || l.links[path] != "" {
		return nil
	}
	from, info, err := find(trees, path)
	if err != nil {
		return err
	}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		to, err := os.Readlink(from)
		if err != nil {
			return err
		}
		l.links[path] = to
		if !filepath.IsAbs(to) {
			to = filepath.Join(filepath.Dir(path), to)
		}
		return l.take(trees, strings.TrimPrefix(to, "/"))
	case info.IsDir():
		entries, err := os.ReadDir(from)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := l.take(trees, filepath.Join(path, e.Name())); err != nil {
				return err
			}
		}
		return nil
	}
	l.files[path] = from
	return l.TakeLibraries(trees, from)
}

// TakeLibraries adds the shared libraries that the host's file from needs, out of a Debian tree.
func (l *Layer) TakeLibraries(trees []string, from string) error {
	program, err := elf.Open(from)
	if err != nil {
		return nil // a script, or data
	}
	defer program.Close()
	if len(program.Sections) > 0 {
		program.Sections[0].Type = elf.SHT_NULL // as ELF demands; patchelf leaves garbage there in conda's programs
	}
	needed, err := program.ImportedLibraries()
	if err != nil {
		return fmt.Errorf("libraries of %s: %w", from, err)
	}
	if loader := program.Section(".interp"); loader != nil {
		text, err := loader.Data()
		if err != nil {
			return err
		}
		needed = append(needed, strings.Trim(string(text), "/\x00"))
	}
	for _, name := range needed {
		if err := l.library(trees, name); err != nil {
			return err
		}
	}
	return nil
}

func (l *Layer) library(trees []string, name string) error {
	if strings.Contains(name, "/") {
		return l.take(trees, name)
	}
	for _, dir := range libraries {
		if _, _, err := find(trees, filepath.Join(dir, name)); err == nil {
			return l.take(trees, filepath.Join(dir, name))
		}
	}
	return fmt.Errorf("library %s is not in the tree", name)
}

// merged maps paths in /bin, /sbin and /lib to Debian's merged /usr.
func merged(path string) string {
	for _, dir := range []string{"bin/", "sbin/", "lib/", "lib64/"} {
		if strings.HasPrefix(path, dir) {
			return "usr/" + path
		}
	}
	return path
}

func find(trees []string, path string) (from string, info fs.FileInfo, err error) {
	for _, tree := range trees {
		from = filepath.Join(tree, merged(path))
		if info, err = os.Lstat(from); err == nil || !errors.Is(err, fs.ErrNotExist) {
			return from, info, err
		}
	}
	return "", nil, err
}

// write makes the layer's archive and returns its SHA-256. The same files give the same bytes.
func (l *Layer) write(to string) (digest string, err error) {
	f, err := os.Create(to)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := sha256.New()
	t := tar.NewWriter(io.MultiWriter(f, sum))
	for _, dir := range l.parents() {
		mode := l.dirs[dir]
		if mode == 0 {
			mode = 0o755
		}
		if err := t.WriteHeader(&tar.Header{Name: dir + "/", Mode: mode, Typeflag: tar.TypeDir}); err != nil {
			return "", err
		}
	}
	for _, dir := range []string{"bin", "sbin", "lib", "lib64"} {
		if err := t.WriteHeader(&tar.Header{Name: dir, Linkname: "usr/" + dir, Typeflag: tar.TypeSymlink, Mode: 0o777}); err != nil {
			return "", err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(l.texts)) {
		if err := t.WriteHeader(&tar.Header{Name: path, Mode: 0o644, Size: int64(len(l.texts[path])), Typeflag: tar.TypeReg}); err != nil {
			return "", err
		}
		if _, err := io.WriteString(t, l.texts[path]); err != nil {
			return "", err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(l.files)) {
		header := tar.Header{Name: path, Mode: cmp.Or(l.modes[path], 0o755)}
		if path == l.lowPorts {
			header.PAXRecords = map[string]string{"SCHILY.xattr.security.capability": bindService}
		}
		if err := add(t, header, l.files[path]); err != nil {
			return "", err
		}
	}
	for _, path := range slices.Sorted(maps.Keys(l.links)) {
		if err := t.WriteHeader(&tar.Header{Name: path, Linkname: l.links[path], Typeflag: tar.TypeSymlink, Mode: 0o777}); err != nil {
			return "", err
		}
	}
	if err := t.Close(); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// parents returns all directories, parents first.
func (l *Layer) parents() []string {
	dirs := map[string]bool{"usr/bin": true, "usr/sbin": true, "usr/lib": true, "usr/lib64": true}
	for dir := range l.dirs {
		dirs[dir] = true
	}
	for _, paths := range []map[string]string{l.files, l.links, l.texts} {
		for path := range paths {
			dirs[filepath.Dir(path)] = true
		}
	}
	for _, dir := range slices.Collect(maps.Keys(dirs)) {
		for dir = filepath.Dir(dir); dir != "."; dir = filepath.Dir(dir) {
			dirs[dir] = true
		}
	}
	delete(dirs, ".")
	return slices.Sorted(maps.Keys(dirs))
}
