package mirror

import (
	"os"
	"path/filepath"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	served "rekindle/agent/images/catalog"
	"rekindle/internal/human"
	"rekindle/operator/directory"
	"rekindle/operator/directory/layout"
)

// Check compares a directory's downloads with its lock file. After a pull they are those of the commit before.
func Check(d *directory.Directory) (found config.Problems) {
	paths, err := stale(d)
	if err != nil {
		return config.Problems{{File: d.Name, Message: err.Error()}}
	}
	for _, path := range paths {
		found = append(found, config.Problem{File: d.Place(path), Message: "is not the download that " + assets.MirrorLock + " names",
			Remedy: "run `" + human.Command("mirror", d.Name) + "`; to publish a file of your own, delete its entry from " + assets.MirrorLock})
	}
	return found
}

// stale returns the paths of the downloads that are not what the lock file names, or that have not finished. It leaves out the missing
// ones. A file without an entry is the operator's own.
func stale(d *directory.Directory) (paths []string, err error) {
	o := &Options{Dir: d.Name}
	lock, err := o.readLock()
	if err != nil {
		return nil, err
	}
	images, err := layout.Open(d.Name)
	if err != nil {
		images = new(layout.Layout) // the directory reports it
	}

	for _, known := range lock.Files {
		name := served.Pulled(known.From)
		switch root := images.Names[name]; {
		case known.isServed() && root.Annotations[layout.Gathered] != "" && !lock.pins(name, string(root.Digest)):
			paths = append(paths, served.Tags+name)
		case d.Has(known.Path) && (known.SHA256 == "" || o.differs(&known)):
			paths = append(paths, known.Path)
		}
	}
	paths = append(paths, o.staleCharts(lock, d.Charts)...)
	slices.Sort(paths)
	return slices.Compact(paths), nil
}

// pins reports whether the lock has an image of the store's registry with this digest.
func (l *Lock) pins(name, digest string) bool {
	return slices.ContainsFunc(l.Files, func(i Item) bool { return i.isServed() && served.Pulled(i.From) == name && i.Digest == digest })
}

// staleCharts returns the paths of the archives that have come from another repository, or differ from the lock.
func (o *Options) staleCharts(lock *Lock, charts []directory.Chart) (paths []string) {
	for _, i := range chartItems(charts) {
		known := lock.find(i.Path)
		_, err := os.Stat(filepath.Join(o.Dir, filepath.FromSlash(i.Path)))
		if known != nil && err == nil && (known.From != i.From || known.SHA256 == "" || o.differs(known)) {
			paths = append(paths, i.Path)
		}
	}
	return paths
}

// LacksCharts reports whether a chart's archive is missing or stale. Its images are not known until the right one is there.
func (o *Options) LacksCharts() bool {
	lock, err := o.readLock() // New reports the error
	return slices.ContainsFunc(o.Charts, func(c directory.Chart) bool { return c.Missing }) || err == nil && len(o.staleCharts(lock, o.Charts)) > 0
}
