package rollout

import (
	"maps"
	"slices"
)

// witnesses is how many workers of a kind must agree on a refusal outside their turns. One may be a coincidence, or a liar.
const witnesses = 2

// hearRefusals records the refusals that count.
func (d *decision) hearRefusals() {
	d.hear(d.Instance, d.Own, true) // also while this server boots and is no member: that may outlast its turn
	for _, role := range slices.Sorted(maps.Keys(d.members)) {
		for _, node := range d.members[role].names() {
			d.hear(node, d.members[role][node], d.Roles[role].Server)
		}
	}
}

// hear records one node's refusals. A publication on trial is refused at once by a server, or by a worker that had a turn for it. Any
// other refusal counts once going back has helped.
func (d *decision) hear(node string, r Report, server bool) {
	role := d.Roles[r.Role]
	for _, v := range r.verdicts() {
		stable := d.stableOf(r.kind())
		hadTurn := role.Turns[node].Publication == v.Publication || v.Publication == d.candidate && slices.Contains(slices.Concat(role.Tried, role.Inconclusive), node)
		onTrial := d.later(v.Publication, stable) && (server || hadTurn)
		settled := d.position(v.Publication) < 0 || d.refusedBy(v.Publication, r.Role) && v.Publication != stable
		if settled || !onTrial && !d.isConfirmed(r, v.Publication, server) {
			continue
		}

		d.refuse(v.Publication, Refusal{Role: r.Role, Why: v.Why, All: server})
		if v.Publication == stable {
			d.withdraw(r)
		}
	}
}

// isConfirmed reports whether a node works again without a publication, and enough nodes of its kind say the same.
func (d *decision) isConfirmed(r Report, id string, server bool) bool {
	recovered := func(r Report) bool {
		left := r.refusal(id) != "" && r.took() != "" && r.took() != id
		return left && !r.Down
	}
	if server || !recovered(r) {
		return recovered(r)
	}

	kind, standing := d.kinds[r.kind()], d.Kinds[r.kind().String()]
	recent := slices.ContainsFunc(standing.Former, func(f Former) bool { return d.now.Sub(f.Until) < wayBackFor })
	alone := len(kind) == 1 && standing.Stable == id && recent
	return alone || kind.count(recovered) >= witnesses
}

// refuse adds a role's first refusal of a listed publication.
func (d *decision) refuse(id string, refusal Refusal) {
	at := d.position(id)
	if at >= 0 && !slices.ContainsFunc(d.Publications[at].Refusals, func(r Refusal) bool { return r.Role == refusal.Role }) {
		d.Publications[at].Refusals = append(slices.Clip(d.Publications[at].Refusals), refusal)
	}
}

// withdraw takes a kind's stable publication back to the last former one that is not later than what a recovered node runs.
func (d *decision) withdraw(r Report) {
	key := r.kind().String()
	standing := d.Kinds[key]
	if !d.later(standing.Stable, r.took()) {
		return
	}

	for _, id := range standing.fallbacks(d.Record) {
		if !d.later(id, r.took()) {
			standing.Stable = id
			break
		}
	}
	standing.Former = slices.DeleteFunc(slices.Clone(standing.Former), func(f Former) bool { return !d.later(standing.Stable, f.Publication) })
	if d.later(standing.Booted, standing.Stable) {
		standing.Booted = ""
	}
	d.Kinds[key] = standing
}
