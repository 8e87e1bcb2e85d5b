// Package repository finds the files that the clusters of one working copy share.
package repository

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// RealPath returns an absolute path without links, or "".
func RealPath(path string) string {
	path, err := filepath.Abs(path)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return ""
	}
	return path
}

// Of returns the top of the working copy that has a directory, or "".
func Of(dir string) string {
	for dir = RealPath(dir); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		for _, marker := range []string{".git", ".hg", ".svn"} {
			if _, err := os.Stat(filepath.Join(dir, marker)); err == nil {
				return dir
			}
		}
	}
	return ""
}

// Resolve returns what a path leads to, if that is below top. Hidden files do not count: a pull request must not publish .git/config or
// .env. The error continues a sentence that begins with the path.
func Resolve(top, path string) (string, fs.FileInfo, error) {
	target := RealPath(path)
	info, err := os.Stat(target)
	if err != nil {
		return "", nil, errors.New("does not exist")
	}

	below, err := filepath.Rel(top, target)
	steps := strings.Split(filepath.ToSlash(below), "/")
	switch {
	case top == "" || err != nil || steps[0] == "..":
		return "", nil, errors.New("is outside of the repository, or the checkout has no .git")
	case slices.ContainsFunc(steps, func(step string) bool { return strings.HasPrefix(step, ".") }):
		return "", nil, errors.New("is hidden")
	}
	return target, info, nil
}
