package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/assets"
	served "rekindle/agent/images/catalog"
	"rekindle/internal/osfile"
	"rekindle/operator/directory"
)

// lockVersion is the version of the lock file format.
const lockVersion = 1

const lockHeader = "# What `rekindle mirror` gathered, and from where. Keep this file with cluster.yaml: the next run then takes the same again.\n"

// Lock records what earlier runs gathered. It pins versions and digests unless Options.Update is set.
type Lock struct {
	Version  int               `yaml:"version"`
	Versions map[string]string `yaml:"versions"`
	Region   string            `yaml:"region,omitempty"`
	Account  string            `yaml:"account,omitempty"`
	Files    []Item            `yaml:"files"`
}

func (o *Options) lockPath() string { return filepath.Join(o.Dir, assets.MirrorLock) }

func (o *Options) readLock() (*Lock, error) {
	l := &Lock{Version: lockVersion}
	data, err := os.ReadFile(o.lockPath())
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	decoder.KnownFields(true)
	err = decoder.Decode(l)
	if err == nil && l.Version != lockVersion {
		err = fmt.Errorf("it has format %d, and this rekindle supports %d: use a newer one", l.Version, lockVersion)
	}
	if err == nil {
		err = l.check()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; restore it from version control, or delete it to look up versions and checksums again", o.lockPath(), err)
	}
	return l, nil
}

// LockedDigests returns the digests that a directory's downloads have, by their paths in a publication. It needs only the lock file.
func LockedDigests(dir string) (map[string]string, error) {
	lock, err := (&Options{Dir: dir}).readLock()
	if err != nil {
		return nil, err
	}

	digests := map[string]string{}
	for _, i := range lock.Files {
		switch {
		case i.isServed():
			digests[served.Tags+served.Pulled(i.From)] = strings.TrimPrefix(i.Digest, "sha256:")
		case i.SHA256 != "":
			digests[i.Path] = i.SHA256
		}
	}
	return digests, nil
}

// check rejects paths that escape the directory, and malformed digests.
func (l *Lock) check() error {
	for _, i := range l.Files {
		if !filepath.IsLocal(filepath.FromSlash(i.Path)) {
			return fmt.Errorf("path %q is not below the directory", i.Path)
		}
		if sum, ok := strings.CutPrefix(i.Digest, "sha256:"); !ok || !assets.IsDigest(sum) {
			return fmt.Errorf("%s: %q is not a SHA-256 digest", i.Path, i.Digest)
		}
	}
	return nil
}

func (o *Options) writeLock(l *Lock) error {
	slices.SortFunc(l.Files, func(a, b Item) int { return strings.Compare(a.Path, b.Path) })
	text, err := yaml.Marshal(l)
	if err != nil {
		return err
	}
	return osfile.WriteFile(o.lockPath(), append([]byte(lockHeader), text...), 0o644, "")
}

func (l *Lock) find(path string) *Item {
	for i := range l.Files {
		if l.Files[i].Path == path {
			return &l.Files[i]
		}
	}
	return nil
}

// arches returns the architectures of the gathered files, or amd64 before the first run.
func (l *Lock) arches() []string {
	found := slices.DeleteFunc(slices.Clone(directory.Architectures), func(arch string) bool {
		return !slices.ContainsFunc(l.Files, func(i Item) bool { return strings.Contains(i.Path, "/linux/"+arch+"/") })
	})
	if len(found) == 0 {
		return directory.Architectures[:1]
	}
	return found
}

func (l *Lock) has(path string) bool { return l.find(path) != nil }

// put adds or replaces the entry for i.Path.
func (l *Lock) put(i Item) {
	if old := l.find(i.Path); old != nil {
		*old = i
		return
	}
	l.Files = append(l.Files, i)
}
