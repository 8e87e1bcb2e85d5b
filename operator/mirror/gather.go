package mirror

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"
	"oras.land/oras-go/v2/content"

	"rekindle/agent/assets"
	"rekindle/internal/osfile"
	"rekindle/operator/directory/layout"
)

// Gather downloads the items that LookUp found and moves them into place. After an interruption, the next run resumes.
func (m *Mirror) Gather(ctx context.Context) (err error) {
	unlock, err := m.lockDir()
	if err != nil {
		return err
	}
	defer unlock()
	if now, err := layout.Open(m.Dir); err != nil || !maps.EqualFunc(now.Names, m.layout.Names, content.Equal) {
		return cmp.Or(err, errors.New("another command has changed the directory's images meanwhile"))
	}
	if m.Update {
		maps.DeleteFunc(m.lock.Versions, func(name, _ string) bool { return Versions[name] == "" }) // an earlier --use ends
	}
	for _, i := range m.items {
		entry := i.Item
		if !i.Here {
			entry.SHA256 = "" // until the download is in place
		}
		m.lock.put(entry)
		if name := i.program.name; Versions[name] != "" || m.Use[name] != "" {
			if m.lock.Versions == nil {
				m.lock.Versions = map[string]string{}
			}
			m.lock.Versions[name] = i.program.version
		}
	}
	defer func() { err = errors.Join(err, m.writeLock(m.lock)) }()
	if err := m.writeLock(m.lock); err != nil { // pin the digests for the next run
		return err
	}
	if err := m.download(ctx); err != nil {
		return err
	}
	for _, i := range m.items {
		if i.Here {
			continue
		}
		if err := m.place(i); err != nil {
			return fmt.Errorf("%s: %w", i.Path, err)
		}
		m.lock.put(i.Item)
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
	}
	if m.Prune {
		if err := m.prune(); err != nil {
			return err
		}
	}
	if err := m.saveNames(); err != nil {
		return err
	}
	return os.RemoveAll(filepath.Join(m.Dir, assets.MirrorDir))
}

// lockDir locks the directory against a concurrent run. The kernel releases the lock when the process exits.
func (m *Mirror) lockDir() (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Join(m.Dir, assets.MirrorDir), 0o755); err != nil {
		return nil, err
	}
	f, err := osfile.OpenToLock(m.Dir)
	if err != nil {
		return nil, err
	}
	if err := osfile.TryLock(f, osfile.Exclusive); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("%s: another `rekindle mirror` is using this directory: wait for it, or stop it: %w", m.Dir, err)
	}
	return func() { _ = f.Close() }, nil
}

// part returns the path where a download is stored until it is moved into place.
func (m *Mirror) part(sum string) string { return filepath.Join(m.Dir, assets.MirrorDir, sum) }

// download fetches all missing items. Content shared by several items is fetched once.
func (m *Mirror) download(ctx context.Context) error {
	wanted := map[string]download{}
	for _, i := range m.items {
		if i.Here {
			continue
		}
		all := []download{{sum: i.Digest[len("sha256:"):], size: i.Size, url: i.From, do: m.upstream.client.Do}}
		if i.image != nil {
			all = slices.DeleteFunc(i.image.downloads(), func(d download) bool { return i.isServed() && m.hasBlob(d) })
		}
		if i.chart != nil {
			all = []download{i.archive}
		}
		for _, d := range all {
			wanted[d.sum] = d
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	var total int64
	for _, d := range wanted {
		total += max(d.size, 0)
	}
	report := assets.StartPhase(m.Progress, "download", total)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(m.Parallel)
	for _, sum := range sortedKeys(wanted) {
		group.Go(func() error { return wanted[sum].saveTo(ctx, m.part(sum), report) })
	}
	return group.Wait()
}

// place builds an item's file from its downloads.
func (m *Mirror) place(i *item) error {
	if i.isServed() {
		return m.placeServed(i)
	}
	path := filepath.Join(m.Dir, filepath.FromSlash(i.Path))
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if i.replaces {
		if err := m.setAside(i.Path); err != nil {
			return err
		}
	}
	return osfile.Replace(path, 0o644, filepath.Join(m.Dir, assets.MirrorDir), func(w io.Writer) error {
		h := sha256.New()
		if err := m.write(i, io.MultiWriter(w, h)); err != nil {
			return err
		}
		i.SHA256, i.Here = fmt.Sprintf("%x", h.Sum(nil)), true
		return nil
	})
}

// replacedDir keeps the last file that a download has replaced at each path, because it may be somebody's own build. Git ignores it.
const replacedDir = ".replaced"

func (m *Mirror) setAside(name string) error {
	to := filepath.Join(m.Dir, replacedDir, filepath.FromSlash(name))
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(m.Dir, replacedDir, ".gitignore"), []byte("*\n"), 0o644); err != nil {
		return err
	}
	return os.Rename(filepath.Join(m.Dir, filepath.FromSlash(name)), to)
}

func (m *Mirror) write(i *item, to io.Writer) error {
	if i.image != nil {
		return i.image.write(to, func(sum string) (*os.File, error) { return os.Open(m.part(sum)) })
	}
	f, err := os.Open(m.part(i.Digest[len("sha256:"):]))
	if err != nil {
		return err
	}
	defer f.Close()
	if i.program.member == "" {
		_, err := io.Copy(to, f)
		return err
	}
	return extract(f, i.program.member, to)
}

// extract copies a file out of a tar.gz.
func extract(archive io.Reader, name string, to io.Writer) error {
	unzipped, err := gzip.NewReader(archive)
	if err != nil {
		return err
	}
	for files := tar.NewReader(unzipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("the archive has no %s", name)
		}
		if err != nil {
			return err
		}
		if h.Name == name {
			_, err := io.Copy(to, files)
			return err
		}
	}
}

// prune removes files that are no longer needed.
func (m *Mirror) prune() error {
	for _, path := range m.Obsolete() {
		m.dropName(*m.lock.find(path))
		if err := os.Remove(filepath.Join(m.Dir, filepath.FromSlash(path))); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	m.lock.Files = slices.DeleteFunc(m.lock.Files, func(i Item) bool { return !m.wants(i.Path) })
	return nil
}
