package apply

import (
	"context"
	"maps"
	"path"
	"slices"
)

// relabel gives all of the plan's paths their labels before any unit starts, because an earlier apply may have ended before it did. A
// failure is a warning: the units show whether the policy minds.
func (a *pass) relabel(ctx context.Context) {
	if a.dry {
		return
	}

	entries, trees := slices.Collect(maps.Keys(a.rec.Files)), []string(nil)
	for _, f := range certFiles(a.plan) {
		entries = append(entries, f.path)
	}
	for _, d := range a.plan.Dirs {
		entries = append(entries, d.Path)
	}
	for p, asset := range a.rec.Assets {
		entries = append(entries, p)
		if asset.Archive {
			trees = append(trees, p)
		}
	}

	withParents := map[string]bool{}
	for _, p := range entries {
		for ; path.Dir(p) != "/" && !withParents[p]; p = path.Dir(p) {
			withParents[p] = true
		}
	}
	if err := a.Host.Relabel(ctx, slices.Sorted(maps.Keys(withParents)), trees); err != nil {
		a.report.Warnings = append(a.report.Warnings, "SELinux's labels may be wrong: "+err.Error())
	}
}
