package rollout

import (
	"maps"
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

	held     []string // publications that it may boot only once they are stable
	outdated bool     // its kind's stable publication has a kubelet that is too old for the masters
}

func (s Self) kind() Kind { return Kind{Role: s.Role, Pool: s.Pool, Arch: s.Arch} }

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
	all := slices.Concat([]string{runs.ID}, stable, []string{fresh, m.Kept.ID}, fallbacks)
	switch {
	case self.Running && runs.ID != "", m.phase() == PhaseReturning:
	case self.Manual && fresh != "":
		all = slices.Insert(all, 0, fresh)
	case len(stable) > 0 && r.supersedes(stable[0], runs) && !m.refuses(stable[0]):
		all = slices.Insert(all, 0, stable[0])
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

// ofServers returns the IDs of the publications that the servers run.
func (r Record) ofServers() (all []string) {
	for _, instance := range group(r.Servers).names() {
		all = append(all, r.Find(r.Servers[instance].took()).ID)
	}
	return all
}

// proved returns the IDs of the stable publications that a node may boot, and of those that were stable before, each best first. A kind
// without a stable publication gets its role's, or else the masters'.
func (r Record) proved(self Self) (stable, fallbacks []string) {
	standing, role := r.Kinds[self.kind().String()], r.Roles[self.Role]
	ids := func(shorts ...string) (all []string) {
		for _, id := range shorts {
			if p := r.Find(id); p.ID != "" {
				all = append(all, p.ID)
			}
		}
		return all
	}

	stable, fallbacks = ids(standing.Stable), ids(append([]string{standing.Booted}, standing.fallbacks(r)...)...)
	if r.later(role.Stable, standing.Stable) && !r.refusedBy(role.Stable, self.Role) {
		stable = append(stable, ids(role.Stable)...)
		if standing.State == Untried && (self.Server || self.outdated) {
			slices.Reverse(stable)
		}
	}
	if standing.Booted == "" {
		fallbacks = append(fallbacks, ids(role.Booted)...)
	}
	if standing.Stable == "" {
		fallbacks = slices.Concat(fallbacks, r.ofMasters(self), ids(r.ofPool(self)...))
	}
	if len(stable) == 0 && len(fallbacks) > 0 {
		stable = fallbacks[:1]
	}

	// What one server could not boot is the last resort of the others.
	for _, id := range slices.Concat(stable, fallbacks, ids(role.Stable)) {
		if self.Server && r.refusedBy(short(id), self.Role) {
			isRefused := func(other string) bool { return other == id }
			stable = slices.DeleteFunc(slices.Clone(stable), isRefused)
			fallbacks = append(slices.DeleteFunc(slices.Clone(fallbacks), isRefused), id)
		}
	}
	return stable, fallbacks
}

// ofMasters returns the IDs of the masters' last stable publications that are not refused for a node, the latest first.
func (r Record) ofMasters(self Self) (all []string) {
	for _, p := range r.Publications {
		if p.WasStable {
			all = append(all, p.ID)
		}
	}
	all = append(last(all, maxWaysBack), r.running.Healthy...)
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(id string) bool { return !self.Server && r.refusal(short(id), self.Role) != "" })
}

// ofPool returns the stable publications of the kinds in a node's pool. With one of them it can learn its role.
func (r Record) ofPool(self Self) (all []string) {
	for _, key := range slices.Sorted(maps.Keys(r.Kinds)) {
		if standing := r.Kinds[key]; self.Role == "" && standing.Pool == self.Pool {
			all = append(all, standing.Stable)
		}
	}
	return all
}

// despiteOutage returns the choices of a node whose boot may be failing because of an outage. It stays with the best one. It tries
// another only if the working cluster has moved there, or if the operator has published it since the cluster last worked.
func despiteOutage(all []string, m Memory, v View, self Self) []string {
	r := v.Record
	best := all[max(0, slices.IndexFunc(all, func(id string) bool { return rejection(m.Blamed, id) == "" }))]
	return slices.DeleteFunc(all, func(id string) bool {
		correction := self.Server && id == v.newest().ID && short(id) != m.Knew
		inUse := short(id) == r.Roles[self.Role].Stable || slices.Contains(r.ofServers(), id)
		movedThere := inUse && r.later(short(id), short(best)) && r.serves()
		refused := r.refusal(short(id), self.Role) != "" || rejection(m.Blamed, id) != ""
		return id != best && (refused || !correction && !movedThere)
	})
}

// serves reports whether a master manages the Nodes, and has done so for long enough that a node could have joined. A master of release
// 2c209649 does not say so, and counts while it reports.
func (r Record) serves() bool {
	return group(r.Servers).count(func(s Report) bool {
		leads := !s.Leads.IsZero() && time.Since(s.Leads) > renewAfter
		released := s.Arch == "" && s.Runs != ""
		return (leads || released) && time.Since(s.Seen) < renewAfter+time.Minute
	}) > 0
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
