// Package mirror gathers the files that a cluster's nodes fetch from the store: programs from their upstream projects, and container
// images from registries. It fills a directory that `rekindle publish` uploads.
//
// A run lists what the roles need (requirements.go, catalog.go), resolves locations and checksums (lookup.go), then downloads
// (gather.go).
package mirror

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/config"
)

// Options configure a run. Dir, Layers and Arches are required.
type Options struct {
	Dir      string // contains cluster.yaml, and optionally roles/ and addons/
	Layers   []config.Layer
	Problems config.Problems // found while unwrapping the layers
	Arches   []string        // amd64, arm64
	Roles    []string        // empty: all
	NoImages bool
	Use      map[string]string // program versions that override Versions
	Update   bool              // resolve versions and digests again, ignoring the lock file
	Prune    bool              // remove files from earlier runs that are no longer needed

	Mirrors      map[string]string // by host: the URL of a mirror
	TrustMirrors bool              // accept checksums from mirrors
	CAFile       string            // additional CA certificates, PEM
	Parallel     int               // downloads at a time

	Progress func(assets.Progress) // may be nil; calls do not overlap
}

// Item is one file below the directory.
type Item struct {
	Path   string `json:"path" yaml:"path"`               // with slashes
	From   string `json:"from" yaml:"from"`               // URL, or name of a container image
	Digest string `json:"digest" yaml:"digest"`           // of the source: a file, an archive with the file, or an image manifest
	Size   int64  `json:"size" yaml:"size"`               // bytes to download; -1 if unknown
	SHA256 string `json:"sha256,omitempty" yaml:"sha256"` // of the file at Path, once it exists
	Here   bool   `json:"here" yaml:"-"`                  // the file is complete
	Error  string `json:"error,omitempty" yaml:"-"`       // why it is not available
}

// item is an Item with what is needed to get it.
type item struct {
	Item
	arch     string
	programs []program // candidate sources, preferred version first; empty for an image
	program  program   // the selected candidate
	image    *image
	changed  bool // modified since it was gathered
	err      error
}

// Mirror holds the state of one run.
type Mirror struct {
	*Options
	Config   *config.Config // loaded from cluster.yaml
	Notices  []string       // notes on the result, for the operator
	lock     *Lock
	items    []*item
	upstream *upstream
}

// ErrUnavailable means that some items are not available. Each item carries its own error.
var ErrUnavailable = errors.New("some files are not available")

// New reads the directory and determines what its roles need. It makes no network requests.
func New(o Options) (*Mirror, error) {
	m := &Mirror{Options: &o}
	var err error
	if m.upstream, err = o.upstream(); err != nil {
		return nil, err
	}
	cfg, problems := config.Load(o.Layers...)
	if err := append(o.Problems, problems...).Err(); err != nil {
		return nil, err
	}
	if cfg.Kubernetes.Version == "" {
		return nil, errors.New("cluster.yaml does not set the Kubernetes version: add a line such as `kubernetes: {version: 1.37.3}`")
	}
	m.Config = cfg
	if m.lock, err = o.readLock(); err != nil {
		return nil, err
	}
	before := m.lock
	if o.Update {
		before = &Lock{Files: m.lock.Files}
	}
	m.items, err = o.requiredItems(cfg, before)
	return m, err
}

// overlay returns the directory's roles/, or nil.
func (o *Options) overlay() fs.FS {
	dir := filepath.Join(o.Dir, "roles")
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil
	}
	return os.DirFS(dir)
}

// Items returns the files that the nodes need, by path.
func (m *Mirror) Items() (all []Item) {
	for _, i := range m.items {
		all = append(all, i.Item)
	}
	return all
}

// Bytes returns the download size of items. An archive shared by several items counts once.
func Bytes(items []Item) (total int64) {
	seen := map[string]bool{}
	for _, i := range items {
		if !i.Here && !seen[i.Digest] {
			total += max(i.Size, 0)
		}
		seen[i.Digest] = true
	}
	return total
}

// Obsolete returns the files from earlier runs that no role needs with this configuration.
func (m *Mirror) Obsolete() (paths []string) {
	for _, i := range m.lock.Files {
		if !m.wants(i.Path) {
			paths = append(paths, i.Path)
		}
	}
	return paths
}

func (m *Mirror) wants(path string) bool {
	return slices.ContainsFunc(m.items, func(i *item) bool { return i.Path == path })
}

func sortedKeys[K ~string, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
