// Package choice decides which publication a node boots, from its memory and the roll-out record. It does no I/O.
package choice

import (
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
)

// Node describes a node that boots.
type Node struct {
	Role       string // "" until a configuration has been read
	Pool, Arch string
	Server     bool
	Manual     bool // rollout.mode is restart
	Running    bool // only the agent starts: the machine runs a publication already

	Held      []string // publications that the node may boot only once they are stable
	Elsewhere []string // publications with other etcd servers or keys than the stable publication
	Outdated  bool     // its kind's stable publication has a kubelet that is too old for the masters
}

// Kind returns the node's kind.
func (n Node) Kind() record.Kind { return record.Kind{Role: n.Role, Pool: n.Pool, Arch: n.Arch} }

func (n Node) withSameStorage(ids []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(n.Elsewhere, id) })
}

// All returns the IDs of the publications that a node may boot, best first. The list is empty if the node knows of no
// publication.
func All(m memory.Memory, v record.View, self Node) []string {
	if m.Phase() == memory.PhaseTrying {
		return []string{m.Trial.ID}
	}

	r, runs := v.Record, m.Accepted()
	stable, fallbacks := provedFor(r, self)
	fresh := untried(m, v, self, len(stable)+len(fallbacks) > 0)
	fallbacks = self.withSameStorage(fallbacks)
	all := slices.Concat([]string{runs.ID}, stable, []string{fresh, m.Kept.ID}, fallbacks)
	switch {
	case self.Running && runs.ID != "", m.Phase() == memory.PhaseReturning:
	case self.Manual && fresh != "":
		all = slices.Insert(all, 0, fresh)
	case len(stable) > 0 && supersedes(r, stable[0], runs) && !m.Refuses(stable[0]):
		all = slices.Insert(self.withSameStorage(all), 0, stable[0])
	}
	if self.Server { // the other servers' publications have the running versions, even if they are refused
		all = append(all, slices.DeleteFunc(ofServers(r), func(id string) bool { return isHeld(r, id, self) })...)
	}
	if m.Phase() == memory.PhaseReturning { // etcd's data may keep it from going back
		all = append(all, m.Trial.ID)
	}

	var once []string
	for _, id := range all {
		if id != "" && !slices.Contains(once, id) {
			once = append(once, id)
		}
	}
	if len(once) == 0 && v.Latest().ID != "" {
		return []string{v.Latest().ID}
	}
	return once
}

// untried returns the ID of the newest publication, or "" if the node must leave it alone. Holds do not apply to a new cluster.
func untried(m memory.Memory, v record.View, self Node, hasStable bool) string {
	newest, runs := v.Latest(), m.Accepted()
	refused := m.Refuses(newest.ID) || v.Record.WhyRefused(newest.Short(), self.Role) != ""
	blind := v.Stale && self.Server && runs.ID != "" // without the store, a server cannot know what is held
	held := blind || hasStable && isHeld(v.Record, newest.ID, self)
	if refused || held || newest.Before(runs) {
		return ""
	}
	return newest.ID
}

// isHeld reports whether a booting node may take a publication only once the publication is stable.
func isHeld(r record.Record, id string, self Node) bool {
	return !r.Paused.IsZero() || slices.Contains(self.Held, id)
}

// supersedes reports whether a listed publication is later than the one that a node runs.
func supersedes(r record.Record, id string, runs assets.Publication) bool {
	return r.Later(record.Short(id), runs.Short()) && !r.Find(record.Short(id)).Before(runs)
}

// despiteOutage returns the choices of a node whose boot may be failing because of an outage. The node stays with the best
// publication. It tries another publication only if the working cluster has moved there, or if the operator has published it
// since the cluster last worked.
func despiteOutage(all []string, m memory.Memory, v record.View, self Node) []string {
	r := v.Record
	best := all[max(0, slices.IndexFunc(all, func(id string) bool { return memory.WhyRejected(m.AtFault, id) == "" }))]
	clusterWorks := r.APIWorkedAfter(time.Now().Add(-record.RenewAfter - time.Minute))

	return slices.DeleteFunc(all, func(id string) bool {
		correction := self.Server && id == v.Latest().ID && record.Short(id) != m.Knew
		inUse := record.Short(id) == r.Roles[self.Role].Stable || slices.Contains(ofServers(r), id)
		movedThere := inUse && r.Later(record.Short(id), record.Short(best)) && clusterWorks
		refused := r.WhyRefused(record.Short(id), self.Role) != "" || memory.WhyRejected(m.AtFault, id) != ""
		worthTrying := !refused && (correction || movedThere)
		return id != best && !worthTrying
	})
}

// Best returns the ID of the best publication that has not failed in this boot, or else of the one that failed longest ago. It
// returns "" if the node knows of no publication.
func Best(m memory.Memory, v record.View, self Node) string {
	all := All(m, v, self)
	if len(all) == 0 {
		return ""
	}
	if m.Outage {
		all = despiteOutage(all, m, v, self)
	}
	return slices.MinFunc(all, func(a, b string) int { return slices.Index(m.Failed, a) - slices.Index(m.Failed, b) })
}
