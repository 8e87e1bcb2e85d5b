package decision

import (
	"slices"

	"rekindle/agent/rollout/record"
)

// advance moves the stable publications forward: first the servers', then the workers'.
func (d *decision) advance() {
	for _, servers := range []bool{true, false} {
		for kind := range d.kinds {
			if d.Roles[kind.Role].Server == servers {
				d.advanceKind(kind)
			}
		}
		d.Cleared = d.serversDone()
	}
	for role := range d.members {
		d.advanceRole(role)
	}
	d.noteStorage()
}

// noteStorage records where the stable masters keep the cluster's objects. No way back leads across a change of that.
func (d *decision) noteStorage() {
	role := d.Roles[d.Own.Role]
	runsStable := role.Stable != "" && role.Stable == d.Own.Took()
	if !runsStable || d.Storage == "" || d.Storage == role.Storage {
		return
	}

	for key, entry := range d.Kinds {
		if entry.Role == d.Own.Role && role.Storage != "" {
			entry.Former = nil
			d.Kinds[key] = entry
		}
	}
	role.Storage = d.Storage
	d.Roles[d.Own.Role] = role
}

// advanceKind makes the oldest publication that a kind's nodes run stable for the kind, if one of the nodes has proved it.
func (d *decision) advanceKind(kind record.Kind) {
	entry, nodes := d.Kinds[kind.String()], d.kinds[kind]
	entry.Kind = kind
	if d.proofs(kind) > 0 {
		entry.Proved = d.candidate
	}

	next := d.reached(kind)
	proved := entry.Proved == next || nodes.count(func(r record.NodeReport) bool { return r.Counts() && r.Runs == next }) > 0
	if proved && d.Later(next, entry.Stable) && d.mayBeStable(next, kind.Role) {
		changed := nodes.count(func(r record.NodeReport) bool { return r.From != "" && !d.Later(entry.Stable, r.From) }) > 0
		if changed && entry.Stable != "" {
			former := append(slices.Clip(entry.Former), record.Former{Publication: entry.Stable, Until: d.now.Add(record.WayBackFor)})
			entry.Former = record.Thinned(former, former[0].Until.Before(d.now))
		}
		entry.Stable = next
	}

	if nodes.count(func(r record.NodeReport) bool { return r.Booted == entry.Stable }) > 0 {
		entry.Booted = entry.Stable
	}
	d.Kinds[kind.String()] = entry
}

// proofs counts the nodes of a kind that have proved the candidate after a turn.
func (d *decision) proofs(kind record.Kind) (n int) {
	nodes := d.kinds[kind]
	for _, node := range d.Roles[kind.Role].Tried {
		if r, has := nodes[node]; has && r.Runs == d.candidate {
			n++
		}
	}
	return n
}

// reached returns the publication that all nodes of a kind have reached, or "". Nodes that have long been unable to follow do not
// count.
func (d *decision) reached(kind record.Kind) string {
	if d.onlyStragglersLeft(kind) {
		return d.candidate
	}

	oldest := len(d.Publications)
	for _, r := range d.kinds[kind] {
		if r.Counts() {
			oldest = min(oldest, d.Position(r.Took()))
		}
	}
	if oldest < 0 || oldest == len(d.Publications) {
		return ""
	}
	return d.Publications[oldest].Short()
}

// onlyStragglersLeft reports whether at least half of a kind runs the candidate, and the rest have long been unable to take it.
func (d *decision) onlyStragglersLeft(kind record.Kind) bool {
	entry, role := d.Kinds[kind.String()], d.Roles[kind.Role]
	standsStill := entry.State != record.Held && entry.Done > 0 && d.now.Sub(entry.Since) >= patience
	if !standsStill || d.stuck(kind, d.candidate) != "" {
		return false
	}

	lead := 0
	for node, r := range d.kinds[kind] {
		turn, hasTurn := role.Turns[node]
		longInTurn := hasTurn && d.now.Sub(turn.Since) >= patience
		hadChance := longInTurn || !role.Deferred[node].IsZero()
		switch {
		case !r.Counts():
		case r.Took() == d.candidate:
			lead++
		case r.Held == record.HoldWindow, r.Held == record.HoldRestart:
			return false
		case r.Request != nil && (!hadChance || entry.Proved != d.candidate):
			return false
		default:
			lead--
		}
	}
	return lead >= 0
}

// isLeftBehind reports whether a kind's only node has long been unable to prove the candidate, although another kind of its role
// has proved it.
func (d *decision) isLeftBehind(kind record.Kind) bool {
	entry := d.Kinds[kind.String()]
	unable := entry.State == record.Unusable || entry.State == record.Waiting
	if !unable || entry.Done+entry.Waiting != 1 || d.now.Sub(entry.Since) < patience {
		return false
	}
	for _, other := range d.Kinds {
		if other.Role == kind.Role && other.State == record.Stable && d.now.Sub(other.Since) >= patience {
			return true
		}
	}
	return false
}

// mayBeStable reports whether a proof is all that a publication needs to become stable in a role.
func (d *decision) mayBeStable(id, name string) bool {
	role := d.Roles[name]
	switch {
	case d.RefusedBy(id, name):
		return false
	case role.Server && role.Stable == "", !d.Later(id, role.Stable):
		return true
	}
	beforeServers := id == d.candidate && !role.Server && !d.Cleared
	return d.Paused.IsZero() && !d.Find(id).Held && !beforeServers
}

// advanceRole makes a publication stable for a role once it is for all of the role's kinds that have nodes.
func (d *decision) advanceRole(name string) {
	role, oldest := d.Roles[name], len(d.Publications)
	for kind, nodes := range d.kinds {
		if kind.Role == name && nodes.count(record.NodeReport.Counts) > 0 && !d.isLeftBehind(kind) {
			oldest = min(oldest, d.Position(d.Kinds[kind.String()].Stable))
		}
	}

	if oldest > d.Position(role.Stable) && oldest < len(d.Publications) {
		role.Stable = d.Publications[oldest].Short()
	}
	if d.members[name].count(func(r record.NodeReport) bool { return r.Booted == role.Stable }) > 0 {
		role.Booted = role.Stable
	}
	d.Roles[name] = role
}

// serversDone reports whether the servers have proved the candidate. A server that waits for the operator to restart it does not
// count.
func (d *decision) serversDone() bool {
	servers := 0
	for kind, nodes := range d.kinds {
		if !d.Roles[kind.Role].Server {
			continue
		}
		servers += len(nodes)
		behind := nodes.count(func(r record.NodeReport) bool {
			return r.Counts() && r.Runs != d.candidate && r.Held != record.HoldRestart
		})
		if behind > 0 && d.Kinds[kind.String()].Stable != d.candidate && !d.isLeftBehind(kind) {
			return false
		}
	}
	return servers > 0 && !slices.ContainsFunc(d.Refusals(d.candidate), func(r record.Refusal) bool { return r.All && r.Role != "" })
}

// markStable notes the publication that is stable for all roles that have nodes, if there is one.
func (d *decision) markStable() {
	var all []string
	for _, role := range d.Roles {
		if role.State != record.Empty || role.Server && role.Stable == "" {
			all = append(all, role.Stable)
		}
	}
	if all = slices.Compact(all); len(all) == 1 && d.Position(all[0]) >= 0 {
		d.Publications[d.Position(all[0])].WasStable = true
	}
}
