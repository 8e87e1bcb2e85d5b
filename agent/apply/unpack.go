package apply

import (
	"context"
	"fmt"
	"maps"
	"path"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
)

// stageDir is where an archive is unpacked: below its target, so that its files can be renamed into place.
const stageDir = ".rekindle-unpack"

// unpackAll extracts archives beside their targets, several at once: decompression is what a boot with a warm cache
// spends most of its time on.
func (a *pass) unpackAll(ctx context.Context, archives []*placement) error {
	if a.dry || len(archives) == 0 {
		return nil
	}
	if a.Unpack == nil {
		return fmt.Errorf("%s: no archive unpacker is configured", archives[0].Object)
	}
	for _, p := range archives {
		var err error
		if p.stage, err = a.stage(p.Path); err != nil {
			return err
		}
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, p := range archives {
		group.Go(func() error { return a.unpack(groupCtx, p) })
	}
	return group.Wait()
}

func (a *pass) unpack(ctx context.Context, p *placement) (err error) {
	ctx, span := progress.Step(ctx, "unpack "+p.Object)
	defer func() { span.Done(err) }()
	ctx, done := withWait(ctx, a.limit.Assets, "assets: unpack "+p.Object, p.Path)
	defer done()
	if err := a.Unpack(ctx, p.source, p.stage); err != nil {
		return fmt.Errorf("%s: %w", p.Object, err)
	}
	return nil
}

// stage creates an empty staging directory below dir and returns its real path.
func (a *pass) stage(dir string) (string, error) {
	if err := a.unstage(dir); err != nil {
		return "", err
	}
	stage := path.Join(dir, stageDir)
	if err := a.Host.Mkdir(stage, 0o700); err != nil {
		return "", err
	}
	return a.Host.Path(stage)
}

// claimEntries records the entries of an extracted archive, creates its directories, and returns the files to move into place. Entries that
// it no longer contains become orphans and are pruned.
func (a *pass) claimEntries(ctx context.Context, p *placement, changes map[string]Change) ([]File, error) {
	p.change.Action = "unpack"
	changes[p.Path] = p.change
	if a.dry {
		return nil, nil
	}
	entries := map[string]ownedEntry{}
	if err := a.scanDir(path.Join(p.Path, stageDir), "", entries); err != nil {
		return nil, err
	}

	var replaced []replacement
	for name := range entries {
		replaced = append(replaced, replacement{path: path.Join(p.Path, name), added: a.isAdded(p.Path), drift: p.change.Drift})
	}
	if err := a.keepBefore(ctx, replaced...); err != nil {
		return nil, err
	}

	for name, entry := range a.old.Assets[p.Path].Entries {
		if _, ok := entries[name]; !ok {
			a.orphans[path.Join(p.Path, name)] = entry
		}
	}
	all := map[string]ownedEntry{}
	maps.Copy(all, a.old.Assets[p.Path].Entries)
	maps.Copy(all, entries)
	a.rec.Assets[p.Path] = ownedAsset{Archive: true, Mode: p.Mode, Entries: all} // no digest until it is in place
	if err := a.markInProgress(ctx); err != nil {
		return nil, err
	}
	a.unpacking[p.Path] = ownedAsset{SHA256: p.sum, Archive: true, Mode: p.Mode, Entries: entries}
	var files []File
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		entry, to := entries[name], path.Join(p.Path, name)
		if entry.Kind != KindDir {
			files = append(files, File{Path: to, Mode: entry.Mode, From: path.Join(p.stage, name), Move: true, DeferSync: true})
			continue
		}
		is, err := a.Host.Stat(to)
		switch {
		case err != nil:
			return nil, err
		case is.Kind == KindNone:
			err = a.Host.Mkdir(to, entry.Mode)
		case is.Kind != KindDir:
			err = notADirectory(to, is)
		case is.Mode != entry.Mode:
			err = a.Host.Chmod(to, entry.Mode)
		}
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// scanDir collects what is below dir.
func (a *pass) scanDir(dir, below string, entries map[string]ownedEntry) error {
	names, err := a.Host.List(path.Join(dir, below))
	if err != nil {
		return err
	}
	for _, n := range names {
		name := path.Join(below, n)
		entry, err := a.statEntry(path.Join(dir, name))
		if err != nil {
			return err
		}
		entry.Stamp = Stamp{} // the rename changes the stamp
		entries[name] = entry
		if entry.Kind == KindDir {
			if err := a.scanDir(dir, name, entries); err != nil {
				return err
			}
		}
	}
	return nil
}

// statEntry describes the entry at p. A link to a directory counts as a link.
func (a *pass) statEntry(p string) (ownedEntry, error) {
	is, err := a.Host.Stat(p)
	entry := ownedEntry{Kind: is.Kind, Mode: is.Mode, Link: is.Link}
	switch {
	case is.Link != "":
		entry.Kind, entry.Mode = KindLink, 0
	case is.Kind == KindFile:
		entry.Stamp = is.Stamp
	}
	return entry, err
}

// unstage removes what unpack left below dir.
func (a *pass) unstage(dir string) error {
	if a.dry {
		return nil
	}
	return a.Host.RemoveAll(path.Join(dir, stageDir))
}

// archiveIntact reports whether everything that an archive put below dir is as it was.
func (a *pass) archiveIntact(asset plan.Asset, owned ownedAsset) (bool, error) {
	for name, want := range owned.Entries {
		is, err := a.statEntry(path.Join(asset.Path, name))
		replaced := asset.Shared && is.Kind != KindNone
		if err != nil || is != want && !replaced {
			return false, err
		}
	}
	return true, nil
}
