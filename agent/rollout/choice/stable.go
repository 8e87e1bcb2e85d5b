package choice

import (
	"maps"
	"slices"

	"rekindle/agent/rollout/record"
)

// provedFor returns the IDs of the stable publications that a node may boot, and of the formerly stable ones, each best first. A
// kind without a stable publication gets that of its role, or else that of the masters.
func provedFor(r record.Record, self Node) (stable, fallbacks []string) {
	entry, role := r.Kinds[self.Kind().String()], r.Roles[self.Role]
	ids := func(shorts ...string) (all []string) {
		for _, id := range shorts {
			if p := r.Find(id); p.ID != "" {
				all = append(all, p.ID)
			}
		}
		return all
	}

	stable, fallbacks = ids(entry.Stable), ids(append([]string{entry.Booted}, entry.Fallbacks(r)...)...)
	if r.Later(role.Stable, entry.Stable) && !r.RefusedBy(role.Stable, self.Role) {
		stable = append(stable, ids(role.Stable)...)
		leftBehind := entry.State == record.Untried && (self.Server || self.Outdated)
		if leftBehind || slices.Contains(self.Elsewhere, stable[0]) {
			slices.Reverse(stable)
		}
	}
	if entry.Booted == "" {
		fallbacks = append(fallbacks, ids(role.Booted)...)
	}
	if entry.Stable == "" {
		fallbacks = slices.Concat(fallbacks, ofMasters(r, self), ids(ofPool(r, self)...))
	}

	// A publication that the role has refused is the last resort, unless a kind of workers has proved it for itself.
	for _, id := range slices.Concat(stable, fallbacks, ids(role.Stable)) {
		provedHere := !self.Server && record.Short(id) == entry.Stable
		if !provedHere && r.RefusedBy(record.Short(id), self.Role) {
			isRefused := func(other string) bool { return other == id }
			stable = slices.DeleteFunc(slices.Clone(stable), isRefused)
			fallbacks = append(slices.DeleteFunc(slices.Clone(fallbacks), isRefused), id)
		}
	}
	if entry.Stable == "" && len(stable) == 0 {
		stable = self.withSameStorage(fallbacks)
		stable = stable[:min(1, len(stable))]
	}
	return stable, fallbacks
}

// ofMasters returns the IDs of the masters' last stable publications that are not refused for a node, the latest first.
func ofMasters(r record.Record, self Node) (all []string) {
	for _, p := range r.Publications {
		if p.WasStable {
			all = append(all, p.ID)
		}
	}
	all = append(record.Last(all, record.MaxWaysBack), r.Running.Healthy...)
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(id string) bool { return !self.Server && r.WhyRefused(record.Short(id), self.Role) != "" })
}

// ofPool returns the stable publications of the kinds in a node's pool, while the node's role is unknown. The node learns its
// role from any of them.
func ofPool(r record.Record, self Node) (all []string) {
	for _, key := range slices.Sorted(maps.Keys(r.Kinds)) {
		if entry := r.Kinds[key]; self.Role == "" && entry.Pool == self.Pool {
			all = append(all, entry.Stable)
		}
	}
	return all
}

// ofServers returns the IDs of the publications that the servers run.
func ofServers(r record.Record) (all []string) {
	for _, instance := range slices.Sorted(maps.Keys(r.Servers)) {
		all = append(all, r.Find(r.Servers[instance].Took()).ID)
	}
	return all
}
