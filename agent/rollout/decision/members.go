package decision

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rekindle/agent/rollout/record"
)

const (
	// keepEmpty is how long the record remembers a kind without nodes. A longer time keeps the fallback of a pool that is rarely used,
	// and also the assets of one that was deleted.
	keepEmpty = 90 * 24 * time.Hour
	// maxKinds is the number of kinds beyond which those of workers are forgotten as soon as they have no nodes.
	maxKinds = 200
)

// listServers saves this server's report, and forgets the servers that are gone.
func (d *decision) listServers() {
	// If no server has written for long, the store was down. The first server that reaches it again must not forget the other
	// servers.
	isRecent := func(r record.NodeReport) bool { return d.now.Sub(r.Seen) < 2*record.RenewAfter }
	if group(d.Servers).count(isRecent) == 0 {
		for instance, r := range d.Servers {
			r.Seen, r.Leads = d.now, time.Time{}
			d.Servers[instance] = r
		}
	}
	maps.DeleteFunc(d.Servers, func(instance string, r record.NodeReport) bool {
		_, runs := d.Running.Servers[instance]
		return instance != d.Instance && !runs && d.now.Sub(r.Seen) > record.RenewAfter/4
	})

	own, was := d.Own, d.Servers[d.Instance]
	if own.Took() != "" || was.Took() == "" { // while the agent restarts, its last report stands
		own.Seen, own.Leads = was.Seen, time.Time{}
		if d.Workers != nil {
			own.Leads = cmp.Or(was.Leads, d.now)
		}
		if d.now.Sub(own.Seen).Abs() >= record.RenewAfter {
			own.Seen = d.now
		}
		d.Servers[d.Instance] = own
	}

	masters, reporting := 0, 0
	for instance, s := range d.Running.Servers {
		if s.Kubernetes == "" {
			continue
		}
		masters++
		if _, reports := d.Servers[instance]; reports {
			reporting++
		}
	}
	d.Attended = masters > 0 && reporting == masters
}

// activeServers returns the reports of the servers that have booted and still report. The other servers stay in the record.
func (d *decision) activeServers() group {
	active := maps.Clone(d.Servers)
	maps.DeleteFunc(active, func(instance string, r record.NodeReport) bool {
		return r.Took() == "" || instance != d.Instance && d.now.Sub(r.Seen) > record.ForgetAfter
	})
	return active
}

// listMembers groups the reports by role. It leaves out a worker that claims a server's role, and any node that is ending or off.
func (d *decision) listMembers() {
	d.members = map[string]group{}
	add := func(name string, r record.NodeReport, server bool) {
		role, known := d.Roles[r.Role]
		if gone := r.Ending || r.Off; gone || role.Server && !server {
			return
		}
		if !known {
			role = record.Role{Turns: map[string]record.Turn{}, Unrecovered: map[string]time.Time{}, Deferred: map[string]time.Time{}}
		}
		role.Server = server
		d.Roles[r.Role] = role
		if d.members[r.Role] == nil {
			d.members[r.Role] = group{}
		}
		d.members[r.Role][name] = r
	}
	for name, r := range d.activeServers() {
		r.Silent = d.Dead[name] && name != d.Instance
		add(name, r, true)
	}
	for name, r := range d.Workers {
		add(name, r, false)
	}

	crowded := len(d.Roles) > maxRoles
	for name, role := range d.Roles {
		switch {
		case d.members[name] != nil, !role.Server && d.Workers == nil:
		case crowded && !role.Server:
			delete(d.Roles, name)
			ofRole := func(r record.Refusal) bool { return r.Role == name }
			for i, p := range d.Publications {
				d.Publications[i].Refusals = slices.DeleteFunc(slices.Clone(p.Refusals), ofRole)
			}
		default:
			d.members[name] = group{}
		}
	}
}

// listKinds groups the members by kind, and forgets the kinds that are gone.
func (d *decision) listKinds() {
	d.kinds = map[record.Kind]group{}
	for _, members := range d.members {
		for name, r := range members {
			if d.kinds[r.Kind()] == nil {
				d.kinds[r.Kind()] = group{}
			}
			d.kinds[r.Kind()][name] = r
		}
	}

	crowded := len(d.Kinds) > maxKinds
	for key, entry := range d.Kinds {
		role, exists := d.Roles[entry.Role]
		expired := entry.State == record.Untried && d.now.Sub(entry.Since) > keepEmpty
		worthless := entry.Arch == "" || entry.Stable == ""
		switch {
		case d.kinds[entry.Kind] != nil, exists && d.members[entry.Role] == nil:
		case !exists, expired, worthless, crowded && !role.Server && entry.State != record.Untried: // a crowded record forgets the kinds that have just lost their nodes
			delete(d.Kinds, key)
		default:
			d.kinds[entry.Kind] = group{}
		}
	}
}
