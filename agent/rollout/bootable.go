package rollout

import "slices"

// Bootable returns the IDs of all publications that a node may boot or go back to.
func (r Record) Bootable() []string {
	ids := slices.Clone(r.running.Healthy)
	for _, p := range r.Publications {
		ids = append(ids, p.ID)
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// LastHealthy returns the ID of the last publication with which a server was healthy, or "".
func (r Record) LastHealthy() string {
	if len(r.running.Healthy) == 0 {
		return ""
	}
	return r.running.Healthy[len(r.running.Healthy)-1]
}
