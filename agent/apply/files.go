package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
)

// changeSet lists the pending changes to files.
type changeSet struct {
	hosts    bool              // lines of the hosts file
	changes  map[string]Change // by path
	files    []File            // in the order in which they are renamed
	archives []*placement
}

// place puts assets, certificates and files in place. Everything is staged before the node takes the restart lock, so a full disk,
// a path that cannot be written or an archive that does not unpack interrupts nothing.
func (a *pass) place(ctx context.Context) error {
	a.discardInterrupted()
	before := a.rec.clone()
	w, err := a.compareAll(ctx)
	if err != nil {
		return err
	}

	err = a.stageAll(ctx, w, before)
	if err == nil {
		err = a.acquireRestartLock(ctx, w)
	}
	if err == nil && (w.hosts || len(w.changes)+len(w.archives) > 0) {
		err = a.commit(ctx, w)
	}
	a.discardStaged()
	if err != nil {
		return err
	}

	a.relabel(ctx)
	if a.Placed != nil && !a.dry {
		a.Placed()
	}
	return nil
}

// compareAll builds the change set, and adds the paths that will be owned to the record.
func (a *pass) compareAll(ctx context.Context) (w *changeSet, err error) {
	w = &changeSet{changes: map[string]Change{}}
	if w.hosts, err = a.checkHosts(); err != nil {
		return nil, err
	}
	compared := func(p string, change *Change, err error) error {
		if err != nil {
			return err
		}
		f := a.want[p]
		a.rec.Files[p] = ownedFile{SHA256: hexSum(f.Content), Mode: f.Mode, Source: a.sources[p]}
		if change == nil {
			return nil
		}
		w.changes[p] = *change
		if change.Action == "chmod" {
			return nil
		}
		w.files = append(w.files, f)
		a.changed[p], err = a.needsRestart(f)
		return err
	}
	for _, f := range certFiles(a.plan) { // before the files that depend on them
		change, err := a.compareCert(ctx, f)
		if err := compared(f.path, change, err); err != nil {
			return nil, err
		}
	}
	for _, p := range slices.Sorted(maps.Keys(a.want)) {
		if _, ok := a.issued[p]; ok {
			continue
		}
		change, err := a.compare(a.want[p])
		if err := compared(p, change, err); err != nil {
			return nil, err
		}
	}
	a.compareAssets(w)
	return w, nil
}

// compareAssets adds the assets, which were compared before the fetch.
func (a *pass) compareAssets(w *changeSet) {
	for _, p := range a.placing {
		if p.Unpack {
			w.archives = append(w.archives, p)
			a.changed[p.Path] = true
			a.rec.Assets[p.Path] = ownedAsset{Archive: true, Mode: p.Mode, Entries: a.old.Assets[p.Path].Entries}
			continue
		}
		w.changes[p.Path] = p.change
		a.rec.Assets[p.Path] = ownedAsset{SHA256: p.sum, Mode: p.Mode} // without the stamp, which chmod changes as well
		if p.change.Action != "chmod" {
			w.files = append(w.files, File{Path: p.Path, Mode: p.Mode, From: p.source, DeferSync: true})
			a.changed[p.Path] = true
		}
	}
}

// commit applies the change set.
func (a *pass) commit(ctx context.Context, w *changeSet) error {
	var changes []replacement
	for p, c := range w.changes {
		if c.Kind != "cert" { // an old key must not stay on the disk
			changes = append(changes, replacement{path: p, added: a.isAdded(p), drift: c.Drift})
		}
	}
	if err := a.keepBefore(ctx, changes...); err != nil {
		return err
	}

	a.touched = true
	a.invalidateUnits()
	if err := a.markInProgress(ctx); err != nil {
		return err
	}
	if w.hosts {
		if err := a.placeHosts(ctx); err != nil {
			return err
		}
	}
	files := w.files
	for _, p := range w.archives {
		moved, err := a.claimEntries(ctx, p, w.changes)
		if err != nil {
			return err
		}
		files = append(files, moved...)
	}
	return a.writeFiles(ctx, files, w.changes)
}

// writeFiles writes the files and reports those written, even after a partial failure.
func (a *pass) writeFiles(ctx context.Context, files []File, changes map[string]Change) error {
	var written []string
	var err error
	if a.dry {
		for _, f := range files {
			written = append(written, f.Path)
		}
	} else {
		written, err = a.Host.Write(ctx, files...)
	}
	for _, p := range slices.Sorted(slices.Values(written)) {
		if change, ok := changes[p]; ok {
			a.addChange(change)
		}
	}
	if err != nil {
		return err
	}
	for _, p := range slices.Sorted(maps.Keys(changes)) {
		change := changes[p]
		switch change.Action {
		case "chmod":
			mode := a.want[p].Mode
			if change.Kind == "asset" {
				mode = a.rec.Assets[p].Mode
			}
			if !a.dry {
				if err := a.Host.Chmod(p, mode); err != nil {
					return err
				}
			}
			a.addChange(change)
		case "unpack":
			a.addChange(change)
		}
	}
	return nil
}

// compare returns the change that a file needs, or nil.
func (a *pass) compare(f File) (*Change, error) {
	owned, known := a.old.Files[f.Path]
	change := &Change{Kind: "file", Name: f.Path, Action: "update"}
	change.Drift = known && !a.old.InProgress && owned.Mode == f.Mode && owned.SHA256 == hexSum(f.Content)
	entry, err := a.Host.Stat(f.Path)
	if err != nil {
		return nil, err
	}
	switch entry.Kind {
	case KindNone:
		change.Action = "create"
		return change, nil
	case KindFile:
	default:
		change.Detail = "replaces a " + entry.Kind
		return change, nil
	}
	if entry.Stamp.Size == int64(len(f.Content)) {
		content, err := a.Host.Read(f.Path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if err == nil && bytes.Equal(content, f.Content) {
			if entry.Mode == f.Mode {
				return nil, nil
			}
			change.Action, change.Detail = "chmod", fmt.Sprintf("%04o to %04o", entry.Mode, f.Mode)
			return change, nil
		}
	}
	return change, nil
}
