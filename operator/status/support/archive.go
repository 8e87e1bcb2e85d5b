// Package support writes the archive for a bug report. It collects a fixed list of files, so keys, kubeconfigs, backups and add-ons are
// never read. All that it collects passes through secret.Mask.
//
// To add a file, add it in node.go or store.go, and to docs/guides/troubleshoot.md.
package support

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/store"
	"rekindle/internal/secret"
)

// Archive collects files in memory.
type Archive struct {
	files   map[string][]byte
	missing []string
}

// New returns an archive that names the program that made it.
func New(version string) *Archive {
	return &Archive{files: map[string][]byte{"version.txt": []byte(version + "\n")}}
}

// Add adds a file. With an error it notes in missing.txt why the file is absent or incomplete.
func (a *Archive) Add(name string, data []byte, err error) {
	if len(data) > 0 {
		a.files[name] = data
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, store.ErrAbsent) {
		err = errors.New("there is none")
	}
	if err != nil {
		a.missing = append(a.missing, fmt.Sprintf("%s: %v\n", name, err))
	}
}

func (a *Archive) addJSON(name string, value any) {
	data, err := json.MarshalIndent(value, "", "  ")
	a.Add(name, append(data, '\n'), err)
}

// Count returns the numbers of files that were collected, and that could not be.
func (a *Archive) Count() (collected, missing int) { return len(a.files), len(a.missing) }

// Write writes a tar.gz whose files are in the directory dir.
func (a *Archive) Write(w io.Writer, dir string, now time.Time) error {
	files := maps.Clone(a.files)
	if len(a.missing) > 0 {
		files["missing.txt"] = []byte(strings.Join(slices.Sorted(slices.Values(a.missing)), ""))
	}

	zipped := gzip.NewWriter(w)
	archive := tar.NewWriter(zipped)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		text := secret.Mask(string(files[name]))
		if err := archive.WriteHeader(&tar.Header{Name: dir + "/" + name, Mode: 0o600, Size: int64(len(text)), ModTime: now}); err != nil {
			return err
		}
		if _, err := io.WriteString(archive, text); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), zipped.Close())
}
