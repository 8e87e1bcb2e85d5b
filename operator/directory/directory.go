package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons"
	"rekindle/agent/controlplane/addons/objects"
	"rekindle/internal/human"
	"rekindle/operator/directory/layout"
)

// Options says what else is known about a directory.
type Options struct {
	UserData
	SigningKeys []string // files that are never published
}

// Directory is a cluster's directory. Close removes what was rendered for it.
type Directory struct {
	Content
	// Problems are about files that are left out or cannot be rendered.
	Problems config.Problems
	// Unrendered is set if a chart or a kustomization is missing from the content. Masters would delete its objects.
	Unrendered bool
	// ExposesKey is set if a role's file has a private key. It can be neither published nor left out.
	ExposesKey bool
	// Images are those that nodes can pull from the store, by name.
	Images map[string]layout.Image
	// Charts are those that a helm.yaml names.
	Charts []Chart
	// Shared are the real paths of the files that are included or linked.
	Shared []string

	files     fs.FS
	omitted   map[string]bool
	generated map[string]string
	shared    map[string]bool // links that leave the directory, and a cluster.yaml that includes files; generated has their files
	linkDepth int             // how many of those the walk is below
	temp      string

	definitions map[string][]string // what definedKinds has found in each file
}

// Read lists the directory, and runs helm and kubectl for the add-ons that need them.
func Read(ctx context.Context, dir string, o Options) (*Directory, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, fmt.Errorf("%s: not a directory: give the one that has cluster.yaml", dir)
	}

	d := &Directory{files: os.DirFS(dir), omitted: map[string]bool{}, generated: map[string]string{}, shared: map[string]bool{}}
	d.definitions = map[string][]string{}
	d.Content = newContent(dir, d.readFile)
	d.UserData = o.UserData
	for _, pattern := range []string{ClusterFile, kubelets} { // charts need the version before the walk reaches these
		names, _ := fs.Glob(d.files, pattern)
		for _, name := range names {
			d.Digests[name] = ""
		}
	}

	var keys []fs.FileInfo
	for _, file := range o.SigningKeys {
		if key, err := os.Stat(file); err == nil { // signing reports the error
			keys = append(keys, key)
		}
	}

	err := d.mergeIncluded()
	if err == nil {
		err = cmp.Or(d.walk(ctx, ".", keys), d.keepChartNotes())
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), d.Close())
	}
	d.nameImages()
	if len(d.Below(RolesDir)) > 0 {
		d.Roles = overlay{d}
	}
	return d, nil
}

// Close removes the rendered add-ons.
func (d *Directory) Close() error { return os.RemoveAll(d.temp) }

// PublishOptions completes the options with what this directory publishes.
func (d *Directory) PublishOptions(o assets.PublishOptions) assets.PublishOptions {
	o.Dir, o.Generated = d.Name, d.generated
	o.Omit = func(name string) bool { return d.omits(name) || d.shared[name] }
	return o
}

func (d *Directory) omits(name string) bool { return d.omitted[name] || isLitter(name) }

// isLitter reports whether a file belongs to version control, to a desktop or to `rekindle mirror`. Other hidden files are left out only
// at the top, because a role may have them.
func isLitter(name string) bool {
	base := path.Base(name)
	litter := []string{".git", ".hg", ".svn", ".gitkeep", ".keep", ".DS_Store", ".terraform"}
	if base == ".env" && !isBelow(name, RolesDir) {
		return true
	}
	return name[0] == '.' || name == assets.MirrorLock || slices.Contains(litter, base) || strings.HasPrefix(base, "._")
}

func (d *Directory) walk(ctx context.Context, dir string, keys []fs.FileInfo) error {
	return fs.WalkDir(d.files, dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		return d.visit(ctx, name, entry, keys)
	})
}

func (d *Directory) visit(ctx context.Context, name string, entry fs.DirEntry, keys []fs.FileInfo) error {
	if entry.IsDir() && !d.omits(name) && isBelow(name+"/", addons.StoreDir) {
		if err := d.render(ctx, name); err != nil {
			return err
		}
	}
	if !entry.IsDir() && !d.omits(name) {
		d.inspect(name, keys)
	}
	if len(d.Digests) > assets.MaxFiles {
		return fmt.Errorf("more than %s files: put some into an archive, or into a hidden directory at the top", human.Thousands(assets.MaxFiles))
	}

	switch omitted := d.omits(name); {
	case omitted && entry.IsDir():
		return fs.SkipDir
	case omitted, entry.IsDir():
	case entry.Type().IsRegular() && d.linkDepth == 0:
		d.Digests[name] = ""
	default:
		return d.followLink(ctx, name, keys)
	}
	return ctx.Err()
}

// inspect leaves out or reports a file that must not be published. It reads a small file once, for all checks.
func (d *Directory) inspect(name string, signingKeys []fs.FileInfo) {
	f := d.peek(name)
	if d.omitTerraform(f) || f.info == nil { // publishing reports what is no file
		return
	}
	if d.screen(f, signingKeys); !d.omitted[name] {
		d.reportSpoilt(f)
	}
}

// peeked is a file with its first bytes: all of them, up to maxKeyFile. info is nil if it is no regular file.
type peeked struct {
	name string
	info fs.FileInfo
	head []byte
}

func (p peeked) isWhole() bool { return p.info != nil && int64(len(p.head)) == p.info.Size() }

func (d *Directory) peek(name string) peeked {
	info, err := fs.Stat(d.files, name)
	if err != nil || !info.Mode().IsRegular() {
		return peeked{name: name}
	}

	size := info.Size()
	if size > maxKeyFile {
		size = 256
	}
	return peeked{name: name, info: info, head: d.start(name, size)}
}

// start returns the first bytes of a regular file, or nil.
func (d *Directory) start(name string, size int64) []byte {
	file, err := d.files.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	data := make([]byte, size)
	n, _ := io.ReadFull(file, data) // publishing reports the error
	return data[:n]
}

func (d *Directory) report(name string, p config.Problem) {
	p.File = d.Place(name)
	d.Problems = append(d.Problems, p)
}

// readFile reads one byte more than any reader accepts, so that a huge file is refused quickly.
func (d *Directory) readFile(name string) ([]byte, error) {
	file, rendered := d.generated[name]
	if !rendered {
		file = filepath.Join(d.Name, filepath.FromSlash(name))
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}

	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, objects.MaxFile+1))
}

// overlay is roles/ without the files that are left out.
type overlay struct{ d *Directory }

func (o overlay) Open(name string) (fs.File, error) { return o.d.files.Open(path.Join(RolesDir, name)) }

func (o overlay) ReadDir(name string) ([]fs.DirEntry, error) {
	dir := path.Join(RolesDir, name)
	entries, err := fs.ReadDir(o.d.files, dir)
	for i, entry := range entries {
		if link := path.Join(dir, entry.Name()); o.d.shared[link] {
			if info, err := fs.Stat(o.d.files, link); err == nil {
				entries[i] = fs.FileInfoToDirEntry(info)
			}
		}
	}
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return o.d.omits(path.Join(dir, e.Name())) }), err
}
