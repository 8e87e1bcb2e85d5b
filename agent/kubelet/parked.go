package kubelet

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// errParked is the state of a static pod whose manifest is parked.
var errParked = errors.New("it is stopped while this master steps aside")

// ManifestOf returns the path of a built-in static pod's manifest.
func ManifestOf(pod string) string { return path.Join(ManifestDir, pod+".yaml") }

// parkedPath is where a manifest waits while its pod must not run. The kubelet ignores dot files.
func parkedPath(manifest string) string {
	return path.Join(ManifestDir, ".parked-"+path.Base(manifest))
}

// IsParked reports whether a path is that of a parked manifest.
func IsParked(h *host.Host, name string) bool {
	is := func(name, kind string) bool {
		entry, err := h.Stat(name)
		return err == nil && entry.Kind == kind
	}
	return path.Dir(name) == ManifestDir && is(parkedPath(name), apply.KindFile) && is(name, apply.KindNone)
}

// Park hides a manifest, if there is one, so the kubelet ends its pod gracefully. A rename works on a full disk too.
func Park(h *host.Host, manifest string) error { return rename(h, manifest, parkedPath(manifest)) }

// Unpark undoes Park. A manifest that somebody has written meanwhile stays.
func Unpark(h *host.Host, manifest string) error {
	entry, err := h.Stat(manifest)
	if err != nil {
		return err
	}
	if entry.Kind != apply.KindNone {
		return h.Remove(parkedPath(manifest))
	}
	return rename(h, parkedPath(manifest), manifest)
}

func rename(h *host.Host, from, to string) error {
	dir, err := h.Path(ManifestDir)
	if err == nil {
		err = os.Rename(path.Join(dir, path.Base(from)), path.Join(dir, path.Base(to)))
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Parking is an apply.Host on which a parked manifest seems to be in its place. An apply updates it without starting its pod.
type Parking struct{ *host.Host }

func (p Parking) locate(name string) string {
	if IsParked(p.Host, name) {
		return parkedPath(name)
	}
	return name
}

// Stat implements apply.Host.
func (p Parking) Stat(name string) (apply.Entry, error) { return p.Host.Stat(p.locate(name)) }

// Read implements apply.Host.
func (p Parking) Read(name string) ([]byte, error) { return p.Host.Read(p.locate(name)) }

// Sum implements apply.Host.
func (p Parking) Sum(ctx context.Context, name string) (string, error) {
	return p.Host.Sum(ctx, p.locate(name))
}

// Chmod implements apply.Host.
func (p Parking) Chmod(name string, mode plan.Mode) error { return p.Host.Chmod(p.locate(name), mode) }

// Remove implements apply.Host.
func (p Parking) Remove(name string) error { return p.Host.Remove(p.locate(name)) }

// Write implements apply.Host.
func (p Parking) Write(ctx context.Context, files ...apply.File) ([]string, error) {
	located, planned := slices.Clone(files), map[string]string{}
	for i, f := range files {
		located[i].Path = p.locate(f.Path)
		planned[located[i].Path] = f.Path
	}

	written, err := p.Host.Write(ctx, located...)
	for i, name := range written {
		written[i] = planned[name]
	}
	return written, err
}
