package apply

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"rekindle/agent/plan"
)

// stopRemovedUnits stops units that are no longer in the plan, unless the unit file stays or is not the agent's. If a unit cannot be
// stopped, its files are kept and the next apply tries again.
func (a *pass) stopRemovedUnits(ctx context.Context) (keep map[string]bool) {
	keep = map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(a.rec.Units)) {
		if slices.ContainsFunc(a.plan.Units, func(u plan.Unit) bool { return u.Name == name }) {
			continue
		}
		file := a.rec.Units[name].Path
		if _, stays := a.want[file]; file != "" && !stays && name != plan.AgentUnit {
			if err := a.ensureStopped(ctx, name, "not in the plan any more"); err != nil {
				a.leave(err)
				for p := range a.rec.Files {
					if defines(p, name) {
						keep[p] = true
					}
				}
				continue
			}
		}
		delete(a.rec.Units, name)
	}
	return keep
}

// prune removes what earlier plans own and this one does not. What it cannot remove stays in the record.
func (a *pass) prune(ctx context.Context, keep map[string]bool) error {
	for name := range a.rec.Etcd {
		if !slices.ContainsFunc(a.plan.Etcd, func(m plan.Etcd) bool { return m.Name == name }) {
			delete(a.rec.Etcd, name)
		}
	}
	gone := a.obsolete(keep)
	if len(gone) == 0 {
		return nil
	}
	if err := a.markInProgress(ctx); err != nil {
		return err
	}
	for p := range gone {
		if a.rec.Assets[p].Archive {
			a.rec.Staged[p] = KindDir // a record on disk may be from before Staged existed
		}
	}
	a.discardStaged()

	stays := map[string]bool{} // what cannot be removed, and the directories above it
	stay := func(p string) {
		for _, name := range append(parentDirs(p), p) {
			stays[name] = true
		}
	}
	for p, kind := range a.rec.Staged {
		if kind == KindFile {
			p = path.Dir(p)
		}
		stay(p)
	}
	paths := slices.SortedFunc(maps.Keys(gone), func(p, q string) int { return strings.Compare(q, p) }) // children before parents
	added := slices.DeleteFunc(slices.Clone(paths), func(p string) bool {
		return !a.originals.entries[p].Added || a.originals.entries[p].InPlace
	})
	if err := a.extendCheckpoints(ctx, added); err != nil {
		a.log.Warn("cannot keep the files that leave the plan, so a boot cannot go back to them", "error", err)
	}

	for _, p := range paths {
		err := a.remove(ctx, p, gone[p])
		switch {
		case err != nil:
			a.leave(err)
			stay(p)
		case !a.originals.entries[p].Lost:
			a.givenBack = append(a.givenBack, p)
		}
		a.disown(p, gone[p], stays[p])
	}
	return nil
}

// disown takes a path out of the record. One that stays is listed as a plain file or directory, so the next apply tries again.
func (a *pass) disown(p string, was ownedEntry, stays bool) {
	file := a.rec.Files[p]
	delete(a.rec.Files, p)
	delete(a.rec.Assets, p)
	delete(a.rec.Dirs, p)

	switch {
	case !stays || was.Kind == "":
	case was.Kind == KindDir:
		a.rec.Dirs[p] = ownedDir{Created: true}
	default:
		a.rec.Files[p] = file
	}
}

// obsolete returns the owned entries that are no longer wanted, by path.
func (a *pass) obsolete(keep map[string]bool) map[string]ownedEntry {
	gone := maps.Clone(a.orphans)
	wanted := func(p string) bool { return a.needed[p] || keep[p] }
	for p := range a.rec.Files {
		if _, ok := a.want[p]; !ok && !wanted(p) {
			gone[p] = ownedEntry{Kind: KindFile}
		}
	}
	assets := map[string]bool{}
	for _, asset := range a.plan.Assets {
		assets[asset.Path] = true
	}
	for p, asset := range a.rec.Assets {
		if assets[p] {
			continue
		}
		gone[p] = ownedEntry{Kind: KindFile}
		if asset.Archive {
			gone[p] = ownedEntry{Kind: KindDir}
			if !a.rec.Dirs[p].Created {
				gone[p] = ownedEntry{} // only what is below it
			}
		}
		for name, entry := range asset.Entries {
			gone[path.Join(p, name)] = entry
		}
	}
	for p, dir := range a.rec.Dirs {
		if wanted(p) {
			continue
		}
		gone[p] = ownedEntry{}
		if dir.Created {
			gone[p] = ownedEntry{Kind: KindDir}
		}
	}
	for _, p := range a.unclaimedOriginals() { // GoBack leaves files that the record does not list
		_, listed := gone[p]
		isNewParent := a.needed[p] && a.originals.entries[p].Kind == KindNone
		if !listed && !keep[p] && !isNewParent {
			gone[p], _ = a.statEntry(p) // remove reports the error
		}
	}
	for p := range gone { // a file that is an asset now, an entry that came back in another archive
		if _, ok := a.want[p]; ok || assets[p] || a.inArchive(p) {
			delete(gone, p)
			if !assets[p] {
				delete(a.rec.Assets, p)
			}
			if _, ok := a.want[p]; !ok {
				delete(a.rec.Files, p)
			}
		}
	}
	return gone
}

// inArchive reports whether an archive in the plan contains p.
func (a *pass) inArchive(p string) bool {
	for _, asset := range a.plan.Assets {
		if name, ok := strings.CutPrefix(p, asset.Path+"/"); ok && asset.Unpack {
			now, ok := a.unpacking[asset.Path]
			if !ok {
				now = a.rec.Assets[asset.Path]
			}
			if _, ok := now.Entries[name]; ok {
				return true
			}
		}
	}
	return false
}

// remove gives a path back to its original. Without one it deletes the path, unless that has been replaced by another kind of entry.
func (a *pass) remove(ctx context.Context, p string, was ownedEntry) error {
	if original := a.originals.entries[p]; original.InPlace || original.Kind != KindNone {
		return a.giveBack(ctx, p)
	}

	is, err := a.Host.Stat(p)
	if err != nil {
		return err
	}
	dir := is.Kind == KindDir && is.Link == ""
	switch {
	case is.Kind == KindNone, dir && !is.Empty, was.Kind == "" && dir, was.Kind == KindDir && !dir:
		return nil
	case was.Kind != "" && was.Kind != KindDir && dir:
		a.warn(fmt.Sprintf("%s: not in the plan any more, but kept because it is now a directory", p))
		return nil
	}
	change := Change{Kind: "file", Name: p, Action: "remove", Detail: "not in the plan any more"}
	if dir {
		change.Kind = "dir"
	}
	edited := false
	if owned := a.rec.Files[p]; owned.SHA256 != "" && is.Kind == KindFile {
		sum, err := a.Host.Sum(ctx, p)
		edited = err == nil && sum != owned.SHA256
	}
	if edited && !a.old.InProgress {
		change.Detail += "; it had been edited"
	}

	if !a.dry {
		err = a.Host.Remove(p)
	}
	if isDenial(err) && edited && a.old.InProgress {
		return nil // it is the image's own file, which the last apply could not replace either
	}
	if err != nil {
		return err
	}
	a.changed[p] = true
	a.addChange(change)
	return nil
}
