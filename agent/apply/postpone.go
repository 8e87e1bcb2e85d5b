package apply

import (
	"slices"

	"rekindle/agent/plan"
)

// postpone skips changes to exclusive files and restarts of exclusive units. Files that only those units read are skipped too, so that
// a unit keeps its old inputs if it restarts on its own or the machine reboots. The record still shows all of them as out of date.
func (a *pass) postpone(w *changeSet, files, units []string) {
	for _, unit := range units {
		a.postponed[unit] = true
	}
	skipped := slices.Clone(files)
	for p, change := range w.changes {
		if !change.Drift && a.readByPostponed(p) {
			skipped = append(skipped, p)
		}
	}
	for _, p := range skipped {
		a.skipChange(w, p)
	}
	w.files = slices.DeleteFunc(w.files, func(f File) bool { return slices.Contains(skipped, f.Path) })
	for p := range a.old.Files {
		if _, stays := a.want[p]; !stays && a.readByPostponed(p) {
			a.retained[p] = true
		}
	}
}

// readByPostponed reports whether only postponed units read p. Certificates are never postponed, because they may be due for renewal.
func (a *pass) readByPostponed(p string) bool {
	if _, isCert := a.issued[p]; isCert {
		return false
	}
	found := false
	for _, u := range a.plan.Units {
		if !defines(p, u.Name) && !within(p, a.declaredInputs(u)) {
			continue
		}
		if !a.postponed[u.Name] {
			return false
		}
		found = true
	}
	return found
}

// skipChange removes one change from the change set.
func (a *pass) skipChange(w *changeSet, p string) {
	delete(w.changes, p)
	delete(a.changed, p)
	if slices.ContainsFunc(a.plan.Assets, func(asset plan.Asset) bool { return asset.Path == p }) {
		delete(a.rec.Assets, p)
		delete(a.sums, p)
		if owned, known := a.old.Assets[p]; known {
			a.rec.Assets[p], a.sums[p] = owned, owned.SHA256
		}
		return
	}
	delete(a.rec.Files, p)
	delete(a.sums, p)
	if owned, known := a.old.Files[p]; known {
		a.rec.Files[p], a.sums[p] = owned, owned.sum() // the version that its units run with
	}
}
