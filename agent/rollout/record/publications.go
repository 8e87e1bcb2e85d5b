package record

import (
	"slices"

	"rekindle/agent/assets"
)

// Bootable returns the IDs of all publications that a node may boot or go back to.
func (r Record) Bootable() []string {
	ids := slices.Clone(r.Running.Healthy)
	for _, p := range r.Publications {
		ids = append(ids, p.ID)
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// LastHealthy returns the ID of the last publication with which a server was healthy, or "".
func (r Record) LastHealthy() string {
	if len(r.Running.Healthy) == 0 {
		return ""
	}
	return r.Running.Healthy[len(r.Running.Healthy)-1]
}

// isEtcdRole reports whether a role's servers are known to have no API server, so that they apply no add-ons.
func (r Record) isEtcdRole(name string) bool {
	for instance, report := range r.Servers {
		if runs := r.Running.Servers[instance]; report.Role == name && runs.Etcd != "" {
			return runs.Kubernetes == ""
		}
	}
	return false
}

// ForAddons returns the ID of the publication whose add-ons the masters apply: their latest stable publication, or "".
func (r Record) ForAddons() string {
	newest := -1
	for name, role := range r.Roles {
		if role.Server && !r.isEtcdRole(name) {
			newest = max(newest, r.Position(role.Stable))
		}
	}

	if newest < 0 {
		return ""
	}
	return r.Publications[newest].ID
}

// LendersAfter returns the Lenders that are later than own. An earlier publication never lends assets, because it may drop off
// the list while own is stable.
func (r Record) LendersAfter(own, newest assets.Publication) []assets.Publication {
	at := r.Position(own.Short())
	return slices.DeleteFunc(r.Lenders(newest), func(p assets.Publication) bool {
		listedLater := at >= 0 && r.Position(p.Short()) > at
		return !listedLater && !own.Before(p)
	})
}

// Lenders returns the publications in which to look for the assets of a running version, best first. newest need not be listed yet.
func (r Record) Lenders(newest assets.Publication) (all []assets.Publication) {
	for _, p := range r.Publications {
		all = append(all, p.Publication)
	}
	if newest.ID != "" && r.Position(newest.Short()) < 0 {
		all = append(all, newest)
	}

	slices.Reverse(all) // a later publication may correct an asset
	slices.SortStableFunc(all, func(a, b assets.Publication) int { return r.lenderRank(a) - r.lenderRank(b) })
	return all
}

// lenderRank is lowest for a publication that a server runs. A refused publication comes next, because the cluster may have got
// its version from that trial.
func (r Record) lenderRank(p assets.Publication) int {
	for _, server := range r.Servers {
		if server.Runs == p.Short() {
			return 0
		}
	}
	if len(r.Refusals(p.Short())) > 0 {
		return 1
	}
	return 2
}
