package rollout

import (
	"slices"
	"time"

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

	held      []string // publications that it may boot only once they are stable
	elsewhere []string // those that keep the objects elsewhere than the stable one, or with other keys
	outdated  bool     // its kind's stable publication has a kubelet that is too old for the masters
}

func (s Self) kind() Kind { return Kind{Role: s.Role, Pool: s.Pool, Arch: s.Arch} }

func (s Self) withSameStorage(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(s.elsewhere, id) })
}

// newest returns the newest publication that the node knows of.
func (v View) newest() assets.Publication {
	candidate := v.Record.Candidate()
	outdated := v.Newest.Before(candidate) || v.Stale && candidate.ID != ""
	if v.Newest.ID == "" || outdated {
		return candidate
	}
	return v.Newest
}

// choices returns the IDs of the publications that a node may boot, best first. It is empty if the node knows of none.
func choices(m Memory, v View, self Self) []string {
	if m.phase() == PhaseTrying {
		return []string{m.Trial.ID}
	}

	r, runs := v.Record, m.accepted()
	stable, fallbacks := r.proved(self)
	fresh := untried(m, v, self, len(stable)+len(fallbacks) > 0)
	fallbacks = self.withSameStorage(fallbacks)
	all := slices.Concat([]string{runs.ID}, stable, []string{fresh, m.Kept.ID}, fallbacks)
	switch {
	case self.Running && runs.ID != "", m.phase() == PhaseReturning:
	case self.Manual && fresh != "":
		all = slices.Insert(all, 0, fresh)
	case len(stable) > 0 && r.supersedes(stable[0], runs) && !m.refuses(stable[0]):
		all = slices.Insert(self.withSameStorage(all), 0, stable[0])
	}
	if self.Server { // what other servers run works with their versions, even if it is refused
		all = append(all, slices.DeleteFunc(r.ofServers(), func(id string) bool { return r.holds(id, self) })...)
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
	if len(once) == 0 && v.newest().ID != "" {
		return []string{v.newest().ID}
	}
	return once
}

// untried returns the ID of the newest publication, or "" if the node must leave it alone. Holds do not apply to a new cluster.
func untried(m Memory, v View, self Self, hasStable bool) string {
	newest, runs := v.newest(), m.accepted()
	refused := m.refuses(newest.ID) || v.Record.refusal(newest.Short(), self.Role) != ""
	blind := v.Stale && self.Server && runs.ID != "" // it cannot know what is held
	held := blind || hasStable && v.Record.holds(newest.ID, self)
	if refused || held || newest.Before(runs) {
		return ""
	}
	return newest.ID
}

// holds reports whether a booting node may take a publication only if that is stable.
func (r Record) holds(id string, self Self) bool {
	return !r.Paused.IsZero() || slices.Contains(self.held, id)
}

// supersedes reports whether a listed publication is later than the one that a node runs.
func (r Record) supersedes(id string, runs assets.Publication) bool {
	return r.later(short(id), runs.Short()) && !r.Find(short(id)).Before(runs)
}

// despiteOutage returns the choices of a node whose boot may be failing because of an outage. It stays with the best one. It tries
// another only if the working cluster has moved there, or if the operator has published it since the cluster last worked.
func despiteOutage(all []string, m Memory, v View, self Self) []string {
	r := v.Record
	best := all[max(0, slices.IndexFunc(all, func(id string) bool { return rejection(m.Blamed, id) == "" }))]
	return slices.DeleteFunc(all, func(id string) bool {
		correction := self.Server && id == v.newest().ID && short(id) != m.Knew
		inUse := short(id) == r.Roles[self.Role].Stable || slices.Contains(r.ofServers(), id)
		movedThere := inUse && r.later(short(id), short(best)) && r.serves(time.Now().Add(-renewAfter-time.Minute))
		refused := r.refusal(short(id), self.Role) != "" || rejection(m.Blamed, id) != ""
		return id != best && (refused || !correction && !movedThere)
	})
}

// choose returns the best choice that has not failed in this boot, or else the one that failed longest ago. Without a choice it is "".
func choose(m Memory, v View, self Self) string {
	all := choices(m, v, self)
	if len(all) == 0 {
		return ""
	}
	if m.Outage {
		all = despiteOutage(all, m, v, self)
	}
	return slices.MinFunc(all, func(a, b string) int { return slices.Index(m.Failed, a) - slices.Index(m.Failed, b) })
}
