// Package mirror gathers the files that a cluster's nodes fetch from the store: programs from their upstream projects, and container
// images and charts from registries. It fills a directory that `rekindle publish` uploads.
//
// A run lists what the roles need (requirements.go, catalog.go), resolves locations and checksums (lookup.go), then downloads
// (gather.go).
package mirror

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/operator/directory"
	"rekindle/operator/directory/layout"
)

// Options configure a run. Dir and Content are required.
type Options struct {
	Dir     string // contains cluster.yaml, and optionally roles/ and addons/
	Content directory.Content
	Charts  []directory.Chart // those that the add-ons name
	// OnlyCharts is for a first run. The images of a chart are not known until it is there.
	OnlyCharts bool

	Arches   []string // amd64, arm64; empty: those of earlier runs, or amd64
	Roles    []string // empty: all
	NoImages bool
	Use      map[string]string // program versions that override Versions
	Update   bool              // resolve versions and digests again, ignoring the lock file
	// Region and Account are the nodes', for templates that name images. Empty: those of earlier runs.
	Region, Account string
	Prune           bool // remove files from earlier runs that are no longer needed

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
	chart    *directory.Chart
	archive  download // the chart's
	guessed  bool     // an image that no pod names, so the run goes on without it
	replaces bool     // the directory has a file that the lock does not name
	err      error
}

// Mirror holds the state of one run.
type Mirror struct {
	*Options
	Config  *config.Config // loaded from cluster.yaml
	Notices []string       // notes on the result, for the operator
	// NotGathered counts the images that pods may need and that are not gathered. Each has a notice.
	NotGathered int
	lock        *Lock
	layout      *layout.Layout
	items       []*item
	upstream    *upstream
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
	settings := o.Content.Config("", "")
	if err := settings.Problems.Err(); err != nil {
		return nil, err
	}
	cfg := settings.Config
	if cfg.Kubernetes.Version == "" {
		return nil, errors.New("cluster.yaml does not set the Kubernetes version: add a line such as `kubernetes: {version: 1.37.3}`")
	}
	m.Config = cfg
	if m.lock, err = o.readLock(); err != nil {
		return nil, err
	}
	if m.layout, err = layout.Open(o.Dir); err != nil {
		return nil, err
	}
	m.lock.Region, m.lock.Account = cmp.Or(o.Region, m.lock.Region), cmp.Or(o.Account, m.lock.Account)
	if len(m.Arches) == 0 {
		m.Arches = m.lock.arches()
	}

	if o.OnlyCharts {
		m.items, m.Prune = chartItems(o.Charts), false
		return m, nil
	}

	before := m.lock
	if o.Update {
		before = &Lock{Files: m.lock.Files}
	}
	m.items, err = m.requiredItems(before)
	m.items = append(chartItems(o.Charts), slices.DeleteFunc(m.items, m.isOperators)...)
	return m, err
}

// notice adds a notice, unless another architecture has added it.
func (m *Mirror) notice(text string) {
	if !slices.Contains(m.Notices, text) {
		m.Notices = append(m.Notices, text)
	}
}

// noteNotGathered adds the notice about an image that is not gathered.
func (m *Mirror) noteNotGathered(text string) {
	before := len(m.Notices)
	m.notice(text)
	m.NotGathered += len(m.Notices) - before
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
