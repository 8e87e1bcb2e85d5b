package rollout

import (
	"maps"
	"slices"
)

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
		leftBehind := standing.State == Untried && (self.Server || self.outdated)
		if leftBehind || slices.Contains(self.elsewhere, stable[0]) {
			slices.Reverse(stable)
		}
	}
	if standing.Booted == "" {
		fallbacks = append(fallbacks, ids(role.Booted)...)
	}
	if standing.Stable == "" {
		fallbacks = slices.Concat(fallbacks, r.ofMasters(self), ids(r.ofPool(self)...))
	}

	// What the role has refused is the last resort, unless a kind of workers has proved it for itself.
	for _, id := range slices.Concat(stable, fallbacks, ids(role.Stable)) {
		provedHere := !self.Server && short(id) == standing.Stable
		if !provedHere && r.refusedBy(short(id), self.Role) {
			isRefused := func(other string) bool { return other == id }
			stable = slices.DeleteFunc(slices.Clone(stable), isRefused)
			fallbacks = append(slices.DeleteFunc(slices.Clone(fallbacks), isRefused), id)
		}
	}
	if standing.Stable == "" && len(stable) == 0 {
		stable = self.withSameStorage(fallbacks)
		stable = stable[:min(1, len(stable))]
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

// ofServers returns the IDs of the publications that the servers run.
func (r Record) ofServers() (all []string) {
	for _, instance := range group(r.Servers).names() {
		all = append(all, r.Find(r.Servers[instance].took()).ID)
	}
	return all
}
