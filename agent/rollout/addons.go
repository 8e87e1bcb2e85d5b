package rollout

// NoteAddons updates r.Addons from a record. One that names no stable publication of the masters changes nothing.
func (r *Coordinator) NoteAddons(record Record) {
	newest := -1
	for name, role := range record.Roles {
		if role.Server && !record.isEtcdRole(name) {
			newest = max(newest, record.position(role.Stable))
		}
	}

	if was, _, _ := r.Addons.Get(); newest >= 0 && record.Publications[newest].ID != was {
		r.Addons.Set(record.Publications[newest].ID, nil)
	}
}

// isEtcdRole reports whether a role's servers are known to have no API server, so that they apply no add-ons.
func (r Record) isEtcdRole(name string) bool {
	for instance, report := range r.Servers {
		if runs := r.running.Servers[instance]; report.Role == name && runs.Etcd != "" {
			return runs.Kubernetes == ""
		}
	}
	return false
}
