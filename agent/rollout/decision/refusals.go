package decision

import (
	"maps"
	"slices"

	"rekindle/agent/rollout/record"
)

// MinRefusers is how many workers of a kind must agree on a refusal outside their turns. One worker may be unlucky, or may lie.
const MinRefusers = 2

// recordRefusals records the refusals that count.
func (d *decision) recordRefusals() {
	d.recordRefusalsOf(d.Instance, d.Own, true) // a booting server is no member, and its boot may outlast its turn
	for _, role := range slices.Sorted(maps.Keys(d.members)) {
		for _, node := range d.members[role].names() {
			d.recordRefusalsOf(node, d.members[role][node], d.Roles[role].Server)
		}
	}
}

// recordRefusalsOf records one node's refusals. A server refuses a publication on trial at once, and so does a worker that had a
// turn for it. Any other refusal counts once going back has helped.
func (d *decision) recordRefusalsOf(node string, r record.NodeReport, server bool) {
	role := d.Roles[r.Role]
	for _, v := range r.Refusals() {
		stable := d.StableOf(r.Kind())
		hasTurn := role.Turns[node].Publication == v.Publication
		hadTurn := v.Publication == d.candidate && slices.Contains(slices.Concat(role.Tried, role.Inconclusive), node)
		mayRefuse := server || hasTurn || hadTurn
		onTrial := d.Later(v.Publication, stable) && mayRefuse
		forgotten := d.Position(v.Publication) < 0
		recorded := d.RefusedBy(v.Publication, r.Role) && v.Publication != stable
		if forgotten || recorded {
			continue
		}
		if !onTrial && !d.isConfirmed(r, v.Publication, server) {
			continue
		}

		d.refuse(v.Publication, record.Refusal{Role: r.Role, Why: v.Why, All: server})
		if v.Publication == stable {
			d.withdraw(r)
		}
	}
}

// isConfirmed reports whether a node works again without a publication, and enough nodes of its kind say the same.
func (d *decision) isConfirmed(r record.NodeReport, id string, server bool) bool {
	recovered := func(r record.NodeReport) bool {
		left := r.WhyRefused(id) != "" && r.Took() != "" && r.Took() != id
		return left && !r.Down
	}
	if server || !recovered(r) {
		return recovered(r)
	}

	kind, entry := d.kinds[r.Kind()], d.Kinds[r.Kind().String()]
	recent := slices.ContainsFunc(entry.Former, func(f record.Former) bool { return d.now.Sub(f.Until) < record.WayBackFor })
	alone := len(kind) == 1 && entry.Stable == id && recent
	return alone || kind.count(recovered) >= MinRefusers
}

// refuse adds a role's first refusal of a listed publication.
func (d *decision) refuse(id string, refusal record.Refusal) {
	at := d.Position(id)
	if at >= 0 && !slices.ContainsFunc(d.Publications[at].Refusals, func(r record.Refusal) bool { return r.Role == refusal.Role }) {
		d.Publications[at].Refusals = append(slices.Clip(d.Publications[at].Refusals), refusal)
	}
}

// withdraw makes a former publication the kind's stable one again. It takes the latest that is not later than the publication of
// the recovered node.
func (d *decision) withdraw(r record.NodeReport) {
	key := r.Kind().String()
	entry := d.Kinds[key]
	if !d.Later(entry.Stable, r.Took()) {
		return
	}

	for _, id := range entry.Fallbacks(d.Record) {
		if !d.Later(id, r.Took()) {
			entry.Stable = id
			break
		}
	}

	withdrawn := func(f record.Former) bool { return !d.Later(entry.Stable, f.Publication) }
	entry.Former = slices.DeleteFunc(slices.Clone(entry.Former), withdrawn)
	if d.Later(entry.Booted, entry.Stable) {
		entry.Booted = ""
	}
	d.Kinds[key] = entry
}
