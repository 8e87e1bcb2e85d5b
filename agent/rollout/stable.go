package rollout

import "slices"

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
	runsStable := role.Stable != "" && role.Stable == d.Own.took()
	if !runsStable || d.Storage == "" || d.Storage == role.Storage {
		return
	}

	for key, standing := range d.Kinds {
		if standing.Role == d.Own.Role && role.Storage != "" {
			standing.Former = nil
			d.Kinds[key] = standing
		}
	}
	role.Storage = d.Storage
	d.Roles[d.Own.Role] = role
}

// advanceKind makes the oldest publication that a kind's nodes run its stable one, if one of them has proved it.
func (d *decision) advanceKind(kind Kind) {
	standing, nodes := d.Kinds[kind.String()], d.kinds[kind]
	standing.Kind = kind
	if d.proofs(kind) > 0 {
		standing.Proved = d.candidate
	}

	next := d.reached(kind)
	proved := standing.Proved == next || nodes.count(func(r Report) bool { return r.counts() && r.Runs == next }) > 0
	if proved && d.later(next, standing.Stable) && d.mayBeStable(next, kind.Role) {
		changed := nodes.count(func(r Report) bool { return r.From != "" && !d.later(standing.Stable, r.From) }) > 0
		if changed && standing.Stable != "" {
			former := append(slices.Clip(standing.Former), Former{Publication: standing.Stable, Until: d.now.Add(wayBackFor)})
			standing.Former = thinned(former, former[0].Until.Before(d.now))
		}
		standing.Stable = next
	}

	if nodes.count(func(r Report) bool { return r.Booted == standing.Stable }) > 0 {
		standing.Booted = standing.Stable
	}
	d.Kinds[kind.String()] = standing
}

// proofs counts the nodes of a kind that have proved the candidate after a turn.
func (d *decision) proofs(kind Kind) (n int) {
	nodes := d.kinds[kind]
	for _, node := range d.Roles[kind.Role].Tried {
		if r, has := nodes[node]; has && r.Runs == d.candidate {
			n++
		}
	}
	return n
}

// reached returns the publication that all nodes of a kind have got to, or "". Stragglers do not count.
func (d *decision) reached(kind Kind) string {
	if d.onlyStragglersLeft(kind) {
		return d.candidate
	}

	oldest := len(d.Publications)
	for _, r := range d.kinds[kind] {
		if r.counts() {
			oldest = min(oldest, d.position(r.took()))
		}
	}
	if oldest < 0 || oldest == len(d.Publications) {
		return ""
	}
	return d.Publications[oldest].Short()
}

// onlyStragglersLeft reports whether at least half of a kind runs the candidate, and the rest have long been unable to take it.
func (d *decision) onlyStragglersLeft(kind Kind) bool {
	standing, role := d.Kinds[kind.String()], d.Roles[kind.Role]
	standsStill := standing.State != Held && standing.Done > 0 && d.now.Sub(standing.Since) >= patience
	if !standsStill || d.stuck(kind, d.candidate) != "" {
		return false
	}

	lead := 0
	for node, r := range d.kinds[kind] {
		turn, hasTurn := role.Turns[node]
		hadChance := hasTurn && d.now.Sub(turn.Since) >= patience || !role.Deferred[node].IsZero()
		switch {
		case !r.counts():
		case r.took() == d.candidate:
			lead++
		case r.Held == HoldWindow, r.Held == HoldRestart:
			return false
		case r.Request != nil && (!hadChance || standing.Proved != d.candidate):
			return false
		default:
			lead--
		}
	}
	return lead >= 0
}

// isLeftBehind reports whether a kind's only node has long been unable to prove the candidate, and another kind of its role has.
func (d *decision) isLeftBehind(kind Kind) bool {
	standing := d.Kinds[kind.String()]
	unable := standing.State == Unusable || standing.State == Waiting
	if !unable || standing.Done+standing.Waiting != 1 || d.now.Sub(standing.Since) < patience {
		return false
	}
	for _, other := range d.Kinds {
		if other.Role == kind.Role && other.State == Stable && d.now.Sub(other.Since) >= patience {
			return true
		}
	}
	return false
}

// mayBeStable reports whether nothing but a proof is needed to make a publication stable in a role.
func (d *decision) mayBeStable(id, name string) bool {
	role := d.Roles[name]
	switch {
	case d.refusedBy(id, name):
		return false
	case role.Server && role.Stable == "", !d.later(id, role.Stable):
		return true
	}
	beforeServers := id == d.candidate && !role.Server && !d.Cleared
	return d.Paused.IsZero() && !d.Find(id).Held && !beforeServers
}

// advanceRole makes a publication stable for a role once it is for all of the role's kinds that have nodes.
func (d *decision) advanceRole(name string) {
	role, oldest := d.Roles[name], len(d.Publications)
	for kind, nodes := range d.kinds {
		if kind.Role == name && nodes.count(Report.counts) > 0 && !d.isLeftBehind(kind) {
			oldest = min(oldest, d.position(d.Kinds[kind.String()].Stable))
		}
	}

	if oldest > d.position(role.Stable) && oldest < len(d.Publications) {
		role.Stable = d.Publications[oldest].Short()
	}
	if d.members[name].count(func(r Report) bool { return r.Booted == role.Stable }) > 0 {
		role.Booted = role.Stable
	}
	d.Roles[name] = role
}

// serversDone reports whether the servers have proved the candidate. Those that wait for a restart by hand hold nobody up.
func (d *decision) serversDone() bool {
	servers := 0
	for kind, nodes := range d.kinds {
		if !d.Roles[kind.Role].Server {
			continue
		}
		servers += len(nodes)
		behind := nodes.count(func(r Report) bool { return r.counts() && r.Runs != d.candidate && r.Held != HoldRestart })
		if behind > 0 && d.Kinds[kind.String()].Stable != d.candidate && !d.isLeftBehind(kind) {
			return false
		}
	}
	return servers > 0 && !slices.ContainsFunc(d.Refusals(d.candidate), func(r Refusal) bool { return r.All && r.Role != "" })
}

// markStable notes the publication that is stable for all roles that have nodes, if there is one.
func (d *decision) markStable() {
	var all []string
	for _, role := range d.Roles {
		if role.State != Empty || role.Server && role.Stable == "" {
			all = append(all, role.Stable)
		}
	}
	if all = slices.Compact(all); len(all) == 1 && d.position(all[0]) >= 0 {
		d.Publications[d.position(all[0])].WasStable = true
	}
}
