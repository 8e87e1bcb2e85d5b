package apply

import (
	"context"
	"maps"
	"path"
	"slices"

	"rekindle/agent/plan"
)

const originalsShelf = "originals"

// OriginalsPath lists what the machine had at the paths that plans have taken. A built-in role's path that was empty is not listed.
var OriginalsPath = shelfPath(originalsShelf)

// noteOriginals lists the plan's files and assets before the record owns them. One that is right already stays when the plan drops it.
func (a *pass) noteOriginals(ctx context.Context) error {
	for _, asset := range a.plan.Assets {
		if !asset.Unpack {
			a.noteOriginal(asset.Path)
		}
	}
	for p := range a.want {
		a.noteOriginal(p)
	}

	for p := range a.old.Files {
		a.noteLost(p, p)
	}
	for p, asset := range a.old.Assets {
		if !asset.Archive {
			a.noteLost(p, p)
		}
		for name, entry := range asset.Entries {
			if entry.Kind != KindDir {
				a.noteLost(path.Join(p, name), p)
			}
		}
	}

	if a.dry {
		return nil
	}
	return a.originals.save(ctx)
}

func (a *pass) noteOriginal(p string) {
	was, listed := a.originals.entries[p]
	if listed && !was.Lost || a.owned[p] {
		return
	}

	is, _ := a.Host.Stat(p) // the check has reported the error
	if added := a.isAdded(p); added || is.Kind != KindNone {
		a.originals.entries[p] = kept{Added: added, InPlace: true, Lost: was.Lost}
	}
}

// noteLost lists an added path that the record owns without an original. source is the path itself, or that of its archive.
func (a *pass) noteLost(p, source string) {
	_, listed := a.originals.entries[p]
	_, isWanted := a.want[p]
	isAsset := slices.ContainsFunc(a.plan.Assets, func(asset plan.Asset) bool { return asset.Path == source })
	if listed || !isWanted && !isAsset || !a.isAdded(source) {
		return
	}
	a.originals.entries[p] = kept{Added: true, Lost: !a.old.Dirs[path.Dir(p)].Created}
}

// keepOriginal keeps what is at a path, unless an apply has put it there.
func (a *pass) keepOriginal(ctx context.Context, p string, added bool) error {
	was, listed := a.originals.entries[p]
	isTaken := listed && !was.Lost || a.owned[p] || a.rec.Dirs[p].Created
	if isTaken && !was.InPlace {
		return nil
	}

	original, err := a.originals.keep(ctx, p)
	original.Added, original.Lost = added, was.Lost
	if err == nil && (listed || added || original.Kind != KindNone) {
		a.originals.entries[p] = original
	}
	return err
}

// unclaimedOriginals returns the listed paths that the plan no longer has.
func (a *pass) unclaimedOriginals() []string {
	claimed := map[string]bool{}
	for _, t := range targets(a.plan) {
		claimed[t.path] = claimed[t.path] || !t.dir || t.mode != 0
	}

	return slices.DeleteFunc(a.originals.paths(), func(p string) bool {
		isOnlyNamed := a.originals.entries[p].Lost && !a.owned[p]
		return claimed[p] || a.inArchive(p) || isOnlyNamed
	})
}

// giveBack puts the original at a path that the plan has dropped.
func (a *pass) giveBack(ctx context.Context, p string) (err error) {
	original := a.originals.entries[p]
	changed := original.Kind != KindDir
	switch {
	case original.InPlace:
		return nil
	case !a.dry:
		changed, err = a.originals.putBack(ctx, p)
	}
	if !changed || err != nil {
		return err
	}

	kind := "file"
	if original.Kind == KindDir {
		kind = "dir"
	}
	a.changed[p] = true
	a.addChange(Change{Kind: kind, Name: p, Action: "restore", Detail: "not in the plan any more, so the original is back"})
	return nil
}

// LostOriginals returns the paths at which an agent has written without keeping what the image had there.
func LostOriginals(h Host) ([]string, error) {
	originals, err := readShelf(h, originalsShelf)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(originals.entries, func(_ string, k kept) bool { return !k.Lost })
	return slices.Sorted(maps.Keys(originals.entries)), nil
}
