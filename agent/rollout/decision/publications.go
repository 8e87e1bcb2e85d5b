package decision

import (
	"slices"

	"rekindle/agent/rollout/record"
)

// listPublications makes the store's newest publication the candidate, unless an older manifest was put back into the store.
func (d *decision) listPublications() {
	if d.Newest.ID != "" && d.Newest.ID != d.Candidate().ID && !d.Newest.Before(d.Candidate()) {
		d.Publications = slices.DeleteFunc(d.Publications, func(p record.Listed) bool { return p.ID == d.Newest.ID })
		d.Publications = append(d.Publications, record.Listed{Publication: d.Newest})
		for name, role := range d.Roles {
			role.Tried, role.Lost, role.Progress = nil, 0, restarted(role.Progress, d.now)
			role.Inconclusive = nil
			clear(role.Deferred)
			d.Roles[name] = role
		}
		for key, entry := range d.Kinds {
			entry.Progress = restarted(entry.Progress, d.now)
			d.Kinds[key] = entry
		}
	}
	if d.Runs.ID != "" && d.Position(d.Runs.Short()) < 0 {
		d.Publications = slices.Insert(d.Publications, 0, record.Listed{Publication: d.Runs})
	}
	d.candidate = d.Candidate().Short()
	if len(d.Publications) > 0 {
		d.Publications[len(d.Publications)-1].Held = !d.Paused.IsZero()
	}
	if d.Workers != nil {
		d.Heard = d.candidate
	}
}

// forgetPublications drops the old publications that no node may boot, and that no undo would go to.
func (d *decision) forgetPublications() {
	needed := map[string]bool{d.Runs.Short(): true}
	for _, role := range d.Roles {
		needed[role.Stable], needed[role.Booted] = true, true
	}
	for _, entry := range d.Kinds {
		needed[entry.Stable], needed[entry.Booted] = true, true
		for _, former := range entry.Former {
			needed[former.Publication] = true
		}
	}
	for _, r := range d.Servers {
		needed[r.Took()], needed[r.From] = true, true
	}

	stable := slices.DeleteFunc(slices.Clone(d.Publications), func(p record.Listed) bool { return !p.WasStable })
	for _, p := range slices.Concat(record.Last(stable, record.MaxWaysBack), record.Last(d.Publications, record.MaxListed)) {
		needed[p.Short()] = true
	}
	d.Publications = slices.DeleteFunc(d.Publications, func(p record.Listed) bool { return !needed[p.Short()] })
}
