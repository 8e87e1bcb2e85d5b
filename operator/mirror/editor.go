package mirror

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"

	"rekindle/agent/assets"
	"rekindle/operator/directory/layout"
)

// Editor changes a directory's images, for `rekindle images`.
type Editor struct {
	*layout.Layout
	m *Mirror
}

// Edit locks the directory and calls change. The names are saved only if that succeeds. o needs no Content.
func Edit(o Options, change func(Editor) error) (err error) {
	m := &Mirror{Options: &o}
	if m.lock, err = o.readLock(); err != nil {
		return err
	}
	if len(m.Arches) == 0 {
		m.Arches = m.lock.arches()
	}
	unlock, err := m.lockDir()
	if err != nil {
		return err
	}
	defer unlock()
	defer func() { _ = os.Remove(filepath.Join(m.Dir, assets.MirrorDir)) }() // it stays if it has unfinished downloads

	if m.layout, err = layout.Open(o.Dir); err != nil {
		return err
	}
	if err := change(Editor{m.layout, m}); err != nil {
		return err
	}
	return m.layout.Save()
}

// Arches returns the architectures for which images are taken.
func (e Editor) Arches() []string { return e.m.Arches }

// Pull adds an image from its registry, for each architecture. It gets the name as, unless that is "". Both are results of layout.Name.
func (e Editor) Pull(ctx context.Context, name, as string) (err error) {
	m := e.m
	if m.upstream, err = m.Options.upstream(); err != nil {
		return err
	}

	m.items = nil
	pinned := ""
	for _, arch := range m.Arches {
		found, err := m.upstream.image(ctx, name, arch, pinned)
		if err != nil {
			return err
		}
		pinned = found.root.Digest.String()
		m.items = append(m.items, &item{Item: Item{Path: servedPath(arch, ""), From: cmp.Or(as, name), Digest: pinned}, image: found})
	}
	if err := m.download(ctx); err != nil {
		return err
	}

	for _, i := range m.items {
		if err := m.placeServed(i); err != nil {
			return err
		}
		for _, d := range i.image.downloads() {
			err = errors.Join(err, os.RemoveAll(m.part(d.sum)))
		}
	}
	return err
}
