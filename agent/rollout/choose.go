package rollout

import (
	"maps"
	"slices"

	"rekindle/agent/assets"
)

// View is what a node has read in the store.
type View struct {
	Newest assets.Publication // zero if it cannot be read, or if the store has no manifest
	Stale  bool               // Newest comes from the cache or from a mirror
	Record Record
}

// Self describes a node that boots.
type Self struct {
	Role       string // "" until a configuration has been read
	Pool, Arch string
	Server     bool
	Manual     bool // rollout.mode is restart
	Running    bool // only the agent starts: the machine runs a publication already
}

// choices returns the IDs of the publications that a node may boot, best first. It is empty if the node knows of none.
func choices(m Memory, v View, self Self) []string {
	if phase := m.phase(); phase == PhaseTrying || phase == PhasePassed {
		return []string{m.Trial.ID}
	}

	r, newest := v.Record, v.Newest
	if newest.ID == "" || newest.Before(r.Candidate()) || v.Stale && r.Candidate().ID != "" {
		newest = r.Candidate()
	}
	fresh := newest.ID
	if m.refuses(newest.ID) || r.refusal(newest.Short(), self.Role) != "" || newest.Before(m.Kept) {
		fresh = ""
	}

	stable, booted := r.stable(self), r.Find(r.Roles[self.Role].Booted).ID
	all := []string{m.Kept.ID, stable.ID, fresh, booted}
	switch {
	case self.Running && m.Kept.ID != "", m.phase() == PhaseReturning:
	case self.Manual:
		all = slices.Insert(all, 0, fresh)
	case r.position(m.Kept.Short()) < r.position(stable.Short()) && !stable.Before(m.Kept) && !m.refuses(stable.ID):
		all = slices.Insert(all, 0, stable.ID)
	}
	if self.Server { // what other servers run works with their versions, even if it is refused
		for _, instance := range slices.Sorted(maps.Keys(r.Servers)) {
			all = append(all, r.Find(r.Servers[instance].Runs).ID)
		}
	}
	if m.phase() == PhaseReturning { // etcd's data may keep it from going back
		all = append(all, m.Trial.ID)
	}

	var once []string
	for _, id := range all {
		if id != "" && !slices.Contains(once, id) {
			once = append(once, id)
		}
	}
	if len(once) == 0 && newest.ID != "" {
		return []string{newest.ID}
	}
	return once
}

// stable returns a role's stable publication. A role without one gets the last that the masters ran and that is not refused for it.
func (r Record) stable(self Self) assets.Publication {
	if own := r.Find(r.Roles[self.Role].Stable); own.ID != "" {
		return own.Publication
	}
	for _, id := range slices.Backward(r.running.Healthy) {
		p := assets.Publication{ID: id}
		if self.Server || r.refusal(p.Short(), self.Role) == "" {
			return p
		}
	}
	return assets.Publication{}
}

// choose returns the best choice that has not failed in this boot, or else the one that failed longest ago. Without a choice it is "".
func choose(m Memory, v View, self Self) string {
	all := choices(m, v, self)
	if len(all) == 0 {
		return ""
	}
	return slices.MinFunc(all, func(a, b string) int { return slices.Index(m.Failed, a) - slices.Index(m.Failed, b) })
}
