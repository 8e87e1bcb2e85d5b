package apply

import (
	"cmp"
	"context"
	"fmt"

	"rekindle/agent/plan"
)

// dirChange is a directory to create or chmod.
type dirChange struct {
	Change
	mode plan.Mode
}

// checkDirs finds directories that are missing or have the wrong mode, among those in the plan and the parents of all its paths.
func (a *pass) checkDirs() error {
	planned := map[string]plan.Mode{}
	paths := []string{}
	for _, t := range targets(a.plan) {
		p := t.path
		if t.dir {
			planned[p] = cmp.Or(t.mode, planned[p])
			p += "/."
		}
		for _, dir := range parentDirs(p) {
			if !a.needed[dir] {
				a.needed[dir] = true
				paths = append(paths, dir)
			}
		}
	}
	var errs errorList
	for _, p := range paths {
		entry, err := a.Host.Stat(p)
		if err == nil {
			err = a.checkDir(p, planned[p], entry)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	return errs.err()
}

// checkDir compares one directory. A zero mode accepts any.
func (a *pass) checkDir(p string, mode plan.Mode, entry Entry) error {
	owned, known := a.rec.Dirs[p]
	change := Change{Kind: "dir", Name: p, Drift: known && !a.old.InProgress && owned.Mode == mode}
	switch {
	case entry.Kind == KindNone:
		change.Action, owned.Created = "create", true
	case entry.Kind != KindDir:
		return notADirectory(p, entry)
	case mode != 0 && entry.Mode != mode:
		change.Action, change.Detail = "chmod", fmt.Sprintf("%04o to %04o", entry.Mode, mode)
	}
	if change.Action != "" {
		a.makeDirs = append(a.makeDirs, dirChange{change, cmp.Or(mode, 0o755)})
	}
	if mode != 0 || owned.Created {
		a.rec.Dirs[p] = ownedDir{Mode: mode, Created: owned.Created}
	}
	return nil
}

func notADirectory(p string, entry Entry) error {
	return fmt.Errorf("%s: found a %s instead of a directory (move it away: mv %[1]s %[1]s.aside)", p, entry.Kind)
}

// dirs creates the missing directories and corrects the modes of the others.
func (a *pass) dirs(ctx context.Context) error {
	if err := a.noteOriginals(ctx); err != nil || len(a.makeDirs) == 0 {
		return err
	}

	var modes []replacement
	for _, d := range a.makeDirs {
		if d.Action == "chmod" {
			modes = append(modes, replacement{path: d.Name})
		}
	}
	if err := a.keepBefore(ctx, modes...); err != nil {
		return err
	}

	if err := a.markInProgress(ctx); err != nil {
		return err
	}
	for _, d := range a.makeDirs {
		do := a.Host.Chmod
		if d.Action == "create" {
			do = a.Host.Mkdir
		}
		if !a.dry {
			if err := do(d.Name, d.mode); err != nil {
				return withDenial(err, d.Name)
			}
		}
		a.addChange(d.Change)
	}
	return nil
}
